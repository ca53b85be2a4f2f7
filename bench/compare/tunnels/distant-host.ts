/** A second network namespace behind a delay line, and OpenSSH between the two. */
import { execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { quote } from "../../../src/cli/next-steps.ts";
import { toolEnvironment, withoutRoot } from "../../../testnet/lab/netns/namespaces.ts";
import { firstLine } from "../../../testnet/lab/background-process.ts";
import { ssh, sshd } from "../../../harness/roaming/tunnel.ts";

export const nearIp = "10.9.0.1";
export const farIp = "10.9.0.2";
const sshPort = 2_222;
const env = toolEnvironment(process.env);
const stayReady = "echo ready && read -r _";

/** Starts a command that prints a line when it is ready, and ends with its input. */
async function start(words: readonly string[], stack: AsyncDisposableStack): Promise<number> {
  const child = spawn("env", words, { env, stdio: ["pipe", "pipe", "inherit"] });
  stack.defer(() => void child.stdin.end());
  if (child.pid !== undefined && (await firstLine(child)) !== undefined) return child.pid;
  throw new Error(`cannot start ${words.join(" ")}`);
}

/** Returns the words that run a command on the host. Large packets keep the line's own cost low. */
export async function startDistantHost(
  folder: string,
  roundTripMs: number,
  stack: AsyncDisposableStack,
): Promise<string[]> {
  const line = join(folder, "delay-line");
  execFileSync("cc", ["-O2", "-o", line, join(import.meta.dirname, "delay-line.c")]);
  const pid = await start(["unshare", "--net", "sh", "-c", stayReady], stack);
  await start([line, `${roundTripMs / 2}`], stack);
  const there = ["nsenter", "--target", `${pid}`, "--net"];
  const ip = (within: string[], ...commands: string[]): void => {
    execFileSync("env", [...within, "ip", "-batch", "-"], { env, input: commands.join("\n") });
  };
  ip(
    [],
    `link set far netns ${pid}`,
    `addr add ${nearIp}/24 dev near`,
    "link set near mtu 65000 up",
  );
  ip(there, "link set lo up", `addr add ${farIp}/24 dev far`, "link set far mtu 65000 up");
  return there;
}

/** Forwards a local port to a unix socket of the host with `ssh -L`, and returns the port. */
export async function forwardBySsh(
  folder: string,
  there: readonly string[],
  target: string,
  stack: AsyncDisposableStack,
): Promise<number> {
  const run = (within: readonly string[], command: string): Promise<number> => {
    const script = withoutRoot(`cd ${quote(folder)} && ${command} && ${stayReady}`);
    return start([...within, "unshare", "--pid", "--kill-child", "sh", "-c", script], stack);
  };
  await run(there, `ssh-keygen -q -t ed25519 -N "" -f key && ${sshd} -p ${sshPort}`);
  await run([], `${ssh} -p ${sshPort} -L ${quote(`127.0.0.1:${sshPort}:${target}`)} ${farIp}`);
  return sshPort;
}
