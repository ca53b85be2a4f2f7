/**
 * Serf's side of `large-group`, with its default settings. The halves are in two network namespaces, and the split drops the packets
 * between them. Serf stores no data, so each agent changes a tag instead of writing a key.
 */
import { execFile, type ExecFileException, execFileSync } from "node:child_process";
import { readlinkSync } from "node:fs";
import { promisify } from "node:util";
import { waitUntil } from "../../src/host/wait.ts";
import { startProgram } from "../compare/comparison.ts";
import { untilEach } from "../daemon-group.ts";
import { requireThat } from "../measurement.ts";
import { usedCpuSeconds } from "../process-usage.ts";
import { cpuSeconds, failureCounts, halvesOf, type SplitGroup } from "./split-group.ts";

type Agent = { readonly name: string; readonly rpc: string; readonly pid: number; log: string };

const ips = ["10.0.0.1", "10.0.0.2"] as const;
const firstPort = 7_000;
const firstRpcPort = 17_000;

const shell = (script: string): void => void execFileSync("sh", ["-ec", script]);

/** Needs a network namespace of its own, and nftables. */
export async function formSerf(stack: AsyncDisposableStack, size: number): Promise<SplitGroup> {
  const holder = await startOtherNamespace(stack);
  const [near] = halvesOf(Array.from({ length: size }));
  const agents = Array.from({ length: size }, (_, index) =>
    startAgent(stack, index, index < near.length ? undefined : holder),
  );
  await untilListed(agents, size, "-status=alive");
  const rpcPorts = `${firstRpcPort}-${firstRpcPort + size}`;
  const onBothSides = (command: string): void =>
    shell(`${command}; nsenter -t ${holder} -n ${command}`);
  return {
    async split() {
      // Packets are dropped on arrival, since Serf suspects nobody if its own send fails.
      onBothSides(`nft 'add table ip split
        add chain ip split in { type filter hook input priority 0; }
        add rule ip split in iifname != lo th sport != ${rpcPorts} th dport != ${rpcPorts} drop'`);
      await Promise.all(agents.map(setTag));
      for (const half of halvesOf(agents))
        await untilListed(half, size - half.length, "-status=failed");
    },
    async heal() {
      onBothSides("nft delete table ip split");
      await untilListed(agents, size, "-status=alive", "-tag=apart=1");
    },
    counts: async () => ({
      [cpuSeconds]: agents.reduce((sum, { pid }) => sum + usedCpuSeconds(pid), 0),
      ...failureCounts(
        agents,
        ({ name }) => name,
        ({ log }) => Array.from(log.matchAll(/EventMemberFailed: (\S+)/g), ([, name]) => name!),
      ),
    }),
  };
}

/** Resolves with the id of a process in it. */
async function startOtherNamespace(stack: AsyncDisposableStack): Promise<number> {
  const pid = startProgram(stack, "unshare", ["-n", "sleep", "infinity"]).pid!;
  const hasLeft = (): boolean =>
    readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync("/proc/self/ns/net");
  requireThat(await waitUntil(hasLeft, { timeoutMs: 10_000 }), "there is a second namespace");
  shell(`ip link add near type veth peer name far netns ${pid}
    ip address add ${ips[0]}/24 dev near; ip link set near up
    nsenter -t ${pid} -n sh -ec 'ip address add ${ips[1]}/24 dev far; ip link set far up; ip link set lo up'`);
  stack.defer(() => shell("ip link delete near"));
  return pid;
}

function startAgent(stack: AsyncDisposableStack, index: number, holder: number | undefined): Agent {
  const ip = ips[holder === undefined ? 0 : 1];
  const name = `n${index}`;
  const rpc = `-rpc-addr=${ip}:${firstRpcPort + index}`;
  const own = [`-node=${name}`, `-bind=${ip}:${firstPort + index}`, rpc];
  const words = [
    "serf",
    "agent",
    ...own,
    `-retry-join=${ips[0]}:${firstPort}`,
    "-retry-interval=1s",
  ];
  const within = ["-t", `${holder ?? process.pid}`, "-n"];
  const child = startProgram(stack, "nsenter", [...within, ...words], ["ignore", "pipe", "ignore"]);
  const agent = { name, rpc, pid: child.pid!, log: "" };
  child.stdout!.setEncoding("utf8").on("data", (text: string) => (agent.log += text));
  return agent;
}

async function serf({ rpc }: Agent, command: string, ...flags: string[]): Promise<string> {
  return (await promisify(execFile)("serf", [command, rpc, ...flags])).stdout;
}

async function setTag(agent: Agent): Promise<void> {
  await serf(agent, "tags", "-set=apart=1").catch((error: ExecFileException) => {
    // The tag is set even if its broadcast is still queued. Healing waits until all have it.
    if (error.stdout?.includes("timeout waiting for update broadcast") !== true) throw error;
  });
}

function untilListed(agents: readonly Agent[], count: number, ...filters: string[]): Promise<void> {
  return untilEach(agents, `each agent lists ${count} with ${filters.join(" ")}`, async (agent) => {
    // An agent that has just been started does not answer yet.
    const listed = await serf(agent, "members", ...filters).catch(() => "");
    return listed.split("\n").filter(Boolean).length === count;
  });
}
