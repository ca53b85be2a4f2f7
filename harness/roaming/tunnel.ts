/** A real `ssh -R` from a server to a rented host. The server sees all who come through it at 127.0.0.1. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { quote } from "../../src/cli/next-steps.ts";
import type { ProcessIdentity } from "../../src/host/process/process-tree.ts";
import { type Env, toolEnvironment, withoutRoot } from "../../testnet/lab/netns/namespaces.ts";
import { startInBackground } from "../../testnet/lab/background-process.ts";
import { forwardedPorts, tunnelHostIp, type World } from "./world.ts";

export const sshdPath = "/usr/sbin/sshd";

export const sshd = [
  `${sshdPath} -f /dev/null -E "$PWD/log" -h "$PWD/key" -o "AuthorizedKeysFile='$PWD/key.pub'"`,
  "-o StrictModes=no -o PidFile=none -o GatewayPorts=clientspecified -o PasswordAuthentication=no",
].join(" ");

/** With `-f`, ssh returns once the port is forwarded. */
export const ssh = [
  "ssh -f -N -F /dev/null -E log -i key -o BatchMode=yes -o ExitOnForwardFailure=yes -o ConnectionAttempts=10",
  "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null",
].join(" ");

/** Starts one end of the tunnel, the host's first. `within` enters its namespace, and `folder` holds the key and the log. */
export async function startTunnelEnd(
  end: "host" | "server",
  world: World,
  within: readonly string[],
  folder: string,
  env: Env,
): Promise<ProcessIdentity> {
  mkdirSync(folder, { recursive: true });
  const forwards = forwardedPorts(world).map(
    ({ outer, inner }) => `-R 0.0.0.0:${outer}:127.0.0.1:${inner}`,
  );
  const script = [
    `cd ${quote(folder)}`,
    '{ [ -f key ] || ssh-keygen -q -t ed25519 -N "" -f key; }',
    end === "host" ? sshd : [ssh, ...forwards, tunnelHostIp].join(" "),
    "echo ready",
    "read -r _",
  ].join(" && ");
  // In a PID namespace, all that OpenSSH forks ends with the shell, and the shell ends with this process.
  const words = [...within, "unshare", "--pid", "--kill-child", "sh", "-c", withoutRoot(script)];
  const started = await startInBackground(words, toolEnvironment(env));
  if (started !== undefined) return started.process;
  throw new Error(`the ${end}'s end of the SSH tunnel did not start; see ${join(folder, "log")}`);
}
