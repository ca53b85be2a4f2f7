/** An id that tells this machine from others. It is confidential (machine-id(5)). */
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { errnoOf } from "../files.ts";
import { isMacOs, isWindows } from "./os.ts";
import { askSystemNow } from "./system-programs.ts";
import { windowsProgram } from "./windows-programs.ts";

/** Empty if the system has no id, as in some containers. */
export function readMachineId(): string {
  if (isMacOs) return macOsMachineId();
  if (isWindows) return windowsMachineId();
  for (const path of ["/etc/machine-id", "/var/lib/dbus/machine-id"]) {
    try {
      return readFileSync(path, "utf8").trim();
    } catch (error) {
      if (errnoOf(error) !== "ENOENT") throw error;
    }
  }
  return "";
}

export function macOsMachineId(): string {
  const command = ["ioreg", "-rd1", "-c", "IOPlatformExpertDevice"] as const;
  return idIn(() => askSystemNow(command), /"IOPlatformUUID" = "([^"]+)"/);
}

export function windowsMachineId(): string {
  const key = "HKLM\\SOFTWARE\\Microsoft\\Cryptography";
  const command = [windowsProgram("reg.exe"), "query", key, "/v", "MachineGuid"] as const;
  return idIn(() => askSystemNow(command), /MachineGuid\s+REG_SZ\s+(\S+)/);
}

/**
 * Falls back to the machine's name: a policy can forbid `reg.exe`, and programs are slow at login. That is no reason not to start, since
 * an id that changes this way only costs a new writer nonce.
 */
function idIn(ask: () => string, pattern: RegExp): string {
  try {
    return pattern.exec(ask())?.[1] ?? hostname();
  } catch {
    return hostname();
  }
}
