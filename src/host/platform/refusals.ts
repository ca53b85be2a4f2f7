/** What this system cannot do, each in a line that names the alternative. Undefined where it can. */
import { isLinux, isWindows } from "./os.ts";

export const lendingRefusal = isWindows
  ? "Windows can submit jobs but not run them; to lend this machine, run a node in WSL"
  : undefined;

export const sandboxRefusal = isLinux
  ? undefined
  : (lendingRefusal ??
    "jobs can run in a sandbox only on Linux; to trust a member with your account instead, lend with --unsandboxed MEMBER");

export const clocksRefusal = isLinux
  ? undefined
  : "--clocks needs Linux; leave it out, or run the testnet in a Linux virtual machine";

export const soakRefusal = isWindows
  ? "soak pauses processes, which Windows cannot do; use testnet partition-test, or run it in WSL"
  : undefined;

export const usageRefusal = isLinux
  ? undefined
  : "only Linux reports open files and private memory; resident memory is checked instead";

export const powerFailureRefusal = isLinux
  ? undefined
  : "only Linux tells which data has not reached the disk";
