/**
 * Network namespaces for a testnet (Linux): one for each node, connected by a veth pair to a bridge in a namespace of its
 * own. They belong to a user namespace, so no root is needed. They exist as long as one process, the holder, or a daemon
 * inside them; ending the holder leaves nothing on the system. The holder ends with us until it reads `release` on stdin.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, readlinkSync } from "node:fs";
import { text } from "node:stream/consumers";
import { quote } from "../../../src/cli/next-steps.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { ifPresent } from "../../../src/host/files.ts";
import { detachChild, firstLine, type BackgroundProcess } from "../background-process.ts";
import { isLinux } from "../../../src/host/platform/os.ts";
import { identify, stopProcess } from "../../../src/host/process/process-tree.ts";

export type Env = Readonly<Record<string, string | undefined>>;

const runMs = 10_000;

/** The tools are where only administrators look, on many systems. */
export function toolEnvironment(env: Env): Record<string, string> {
  return { PATH: `${env["PATH"] ?? ""}:/usr/sbin:/sbin`, LC_ALL: "C" };
}

/** Words before a command that run it as node `index`, under the same process id; without an index, beside the bridge. */
export function enterNamespaceWords(holderPid: number, index?: number): string[] {
  const proc = `/proc/${holderPid}`;
  const net = index === undefined ? `${proc}/ns/net` : `${proc}/root${namespacePath(index)}`;
  // A scenario's step is in the user namespace already, and the kernel refuses to enter it twice.
  const isInside = userNamespaceOf(holderPid) === userNamespaceOf("self");
  const user = isInside ? [] : [`--user=${proc}/ns/user`];
  return ["nsenter", ...user, `--net=${net}`, "--preserve-credentials", "--"];
}

function userNamespaceOf(pid: number | "self"): string {
  return ifPresent(() => readlinkSync(`/proc/${pid}/ns/user`), "");
}

/**
 * A shell command without the privileges that it has in a namespace. There, the user who runs us is root, and many servers refuse to
 * run as root. The result sees that user's own id, or `nobody` for root.
 */
export function withoutRoot(
  command: string,
  [user = 0, group = 0] = [process.getuid?.(), process.getgid?.()],
): string {
  const ids = user === 0 ? [nobody, nobody] : [user, group];
  return `exec unshare --map-user=${ids[0]} --map-group=${ids[1]} -- sh -c ${quote(command)}`;
}

const nobody = 65_534;

/** The user and group who made the namespaces. A step cannot ask for its own ids, since it is root in them. */
export function ownerOf(holderPid: number): [user: number, group: number] {
  const outerId = (map: string): number => {
    const line = ifPresent(() => readFileSync(`/proc/${holderPid}/${map}`, "utf8"), "0 0");
    return Number(line.trim().split(/\s+/)[1]);
  };
  return [outerId("uid_map"), outerId("gid_map")];
}

/** Rejects with the error output of a command that fails. */
export async function runWithInput(
  [program = "", ...words]: readonly string[],
  input: string,
  env: Env,
): Promise<void> {
  const options = { env: toolEnvironment(env), timeout: runMs };
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const child = execFile(program, words, options, (error, _stdout, stderr) => {
    if (error === null) resolve();
    else reject(new Error(stderr.trim().split("\n")[0] || error.message));
  });
  child.stdin?.on("error", () => undefined); // it has ended, which is told above
  child.stdin?.end(input);
  await promise;
}

/** Runs lines of `ip` in the namespace of node `index`; without an index, beside the bridge. */
export function configureNetwork(
  holderPid: number,
  index: number | undefined,
  lines: readonly string[],
  env: Env,
): Promise<void> {
  const words = [...enterNamespaceWords(holderPid, index), "ip", "-batch", "-"];
  return runWithInput(words, `${lines.join("\n")}\n`, env);
}

/** All nodes are neighbours in this network, with 10.77.1.1 beside the bridge, which reaches all of them in a partition, too. */
const namespaceNetwork = "10.77.0";
const observerAddress = "10.77.1.1";

/** Others see a node at this address, unless it is behind a router. */
export function addressOf({ listen }: { readonly listen: string }): string {
  return listen.split("/")[2]!;
}

/** The network that carries the packets of shaped links to the switch. */
export const underlayNetwork = "10.78";
export const switchAddress = `${underlayNetwork}.1.1`;
export const vxlanPort = 4789;

export function underlayAddressOf(index: number): string {
  return `${underlayNetwork}.0.${index + 1}`;
}

/** What others see of a node behind a router; see `nat.ts`. */
export function routerAddressOf(node: { readonly listen: string }): string {
  return addressOf(node).replace(/^10\.77/, routerNetwork);
}
export const routerNetwork = "10.79";

/** Of the device that leads to the switch. */
export function macOf(index: number): string {
  return `02:00:00:00:00:${index.toString(16).padStart(2, "0")}`;
}

const bridgedMacPrefix = "02:00:00:00:01";

/** The MAC address of a node's device on the bridge. */
export function bridgedMacOf(index: number): string {
  return `${bridgedMacPrefix}:${index.toString(16).padStart(2, "0")}`;
}

/** Of the nodes in their namespaces. */
export function namespaceAddresses(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `/ip4/${namespaceNetwork}.${index + 1}/tcp/0`);
}

/** Daemons listen at whatever address their node has, since it can change. */
export const anyAddress = "/ip4/0.0.0.0/tcp/0";

/** Seen by the holder alone, which has a /run of its own. */
export function namespacePath(index: number): string {
  return `/run/netns/node-${index}`;
}

/** Drops all packets; see `firewall.ts`. */
export const dropDevice = "drop";

const setupScript = `
set -e
mount -t tmpfs none /run
mkdir /run/netns
ip link add bridge type bridge
ip link set bridge up
ip link set lo up
ip address add ${observerAddress}/16 dev bridge
index=0
while [ $index -lt $1 ]; do
  ip netns add node-$index
  ip link add port-$index type veth peer name eth0 address ${bridgedMacPrefix}:$(printf %02x $index) netns node-$index
  ip link set port-$index master bridge up
  ip -n node-$index link set lo up
  ip -n node-$index address add ${namespaceNetwork}.$((index + 1))/16 dev eth0
  # otherwise IPv6 multicast fails for the first seconds
  nsenter --net=/run/netns/node-$index sh -c 'echo 0 > /proc/sys/net/ipv6/conf/eth0/accept_dad' || true
  ip -n node-$index link set eth0 up
  ip -n node-$index route add 224.0.0.0/4 dev eth0
  # a bridge without ports drops what is sent to it
  ip -n node-$index link add ${dropDevice} type bridge
  ip -n node-$index link set ${dropDevice} arp off up
  # packets of shaped links arrive on another device than the answers leave by
  nsenter --net=/run/netns/node-$index sh -c 'echo 0 > /proc/sys/net/ipv4/conf/all/rp_filter' || true
  # a node that gets another address first has both; without any, it would lose its routes
  nsenter --net=/run/netns/node-$index sh -c 'echo 1 > /proc/sys/net/ipv4/conf/all/promote_secondaries' || true
  # programs are not root here, and may want port 80
  nsenter --net=/run/netns/node-$index sh -c 'echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start' || true
  index=$((index + 1))
done
echo ready
read -r word || exit 1
[ "$word" = release ] || exit 1
exec sleep infinity
`;

const readyMs = 15_000;
const readyMsPerNode = 500;

/** Starts the holder. Throws `REFUSED` with the reason where the system allows no namespaces, or has not the tools for them. */
export async function holdNamespaces(count: number, env: Env): Promise<BackgroundProcess> {
  if (!isLinux) throw namespacesRefused("only Linux has them");
  const words = ["-rnm", "--propagation", "private", "sh", "-c", setupScript, "sh", String(count)];
  const child = spawn("unshare", words, {
    detached: true, // Ctrl-C is for the command alone
    env: toolEnvironment(env),
    stdio: ["pipe", "pipe", "pipe"],
  });
  child.stdin.on("error", () => undefined); // it has ended: its stdout says so
  const said = text(child.stderr).catch(() => ""); // it is cut off when we let it go
  const unborn = once(child, "error").then(([error]: unknown[]) => {
    throw namespacesRefused((error as Error).message);
  });
  const identity = child.pid === undefined ? undefined : identify(child.pid);
  const timer = setTimeout(() => child.kill("SIGKILL"), readyMs + readyMsPerNode * count);
  try {
    const ready = await Promise.race([firstLine(child), unborn]);
    if (ready !== "ready" || identity === undefined) throw namespacesRefused(reasonIn(await said));
  } finally {
    clearTimeout(timer);
  }
  return {
    process: identity,
    release: () => detachChild(child),
    stop: () => stopProcess(identity),
  };
}

function reasonIn(said: string): string {
  return said.trimEnd().split("\n").at(-1) || "it took too long";
}

function namespacesRefused(reason: string): CoterieError {
  return new CoterieError("REFUSED", `network namespaces are not available: ${reason}`, {
    hint: "without --net netns the nodes share the loopback interface, and need no permission",
  });
}

/** Where the nodes of a testnet are: on loopback addresses, or each in a network namespace of its own. */
export const netKinds = ["loopback", "netns"] as const;
export type NetKind = (typeof netKinds)[number];
