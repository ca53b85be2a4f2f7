/** Serf's side of the benchmarks that split a group, with its default settings. Serf stores no data, so each agent changes a tag. */
import { execFile, type ExecFileException } from "node:child_process";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { startProgram } from "../comparison.ts";
import { cpuSecondsOf, untilEach } from "../daemon-group.ts";
import { enter } from "../namespaces.ts";
import { type Side, startSilentLink } from "./silent-link.ts";
import { cpuSeconds, type Member, type SplitGroup, type StatusChange } from "./split-group.ts";
import { untilAllAlive } from "./statuses.ts";

type Agent = Member & { readonly rpc: string };

const firstPort = 7_000;
const firstRpcPort = 17_000;

/** Forms a group whose split drops packets. */
export async function formSerf(stack: AsyncDisposableStack, size: number): Promise<SplitGroup> {
  await promisify(execFile)("serf", ["version"]); // fails at once if Serf is not installed
  const link = await startSilentLink(stack, size);
  const agents = Array.from({ length: size }, (_, index) =>
    startAgent(stack, index, link.sideOf(index), link.sideOf(0).ip),
  );
  await untilAllAlive(agents);
  return {
    members: agents,
    link,
    events: [],
    async write() {
      await Promise.all(agents.map(setTag));
      return () => untilTagged(agents);
    },
    counts: async () => ({ [cpuSeconds]: cpuSecondsOf(agents) }),
  };
}

function startAgent(
  stack: AsyncDisposableStack,
  index: number,
  side: Side,
  founderIp: string,
): Agent {
  const id = `n${index}`;
  const rpc = `-rpc-addr=127.0.0.1:${firstRpcPort + index}`;
  const own = [`-node=${id}`, `-bind=${side.ip}:${firstPort + index}`, rpc];
  const joining = [`-retry-join=${founderIp}:${firstPort}`, "-retry-interval=1s"];
  const [program, ...words] = [...enter(side.pid), "serf", "agent", ...own, ...joining];
  const child = startProgram(stack, program, words, ["ignore", "pipe", "ignore"]);
  const changes: StatusChange[] = [];
  let log = "";
  createInterface({ input: child.stdout! }).on("line", (line) => {
    const time = Date.now(); // Serf's own timestamps have whole seconds
    log += `${time} ${line}\n`;
    const [, event, peer] = /EventMember(Join|Failed): (\S+)/.exec(line) ?? [];
    if (peer !== undefined)
      changes.push({ time, peer, status: event === "Join" ? "alive" : "failed" });
  });
  return { id, rpc, pid: child.pid!, logText: () => log, changes: () => changes };
}

async function serf({ pid, rpc }: Agent, command: string, ...flags: string[]): Promise<string> {
  const [program, ...words] = [...enter(pid), "serf", command, rpc, ...flags];
  return (await promisify(execFile)(program, words)).stdout;
}

async function setTag(agent: Agent): Promise<void> {
  await serf(agent, "tags", "-set=apart=1").catch((error: ExecFileException) => {
    // The tag is set even if its broadcast is still queued. Healing waits until all have it.
    if (error.stdout?.includes("timeout waiting for update broadcast") !== true) throw error;
  });
}

/** The agents have to be asked, since their logs show no tags. */
function untilTagged(agents: readonly Agent[]): Promise<void> {
  return untilEach(agents, "each agent has every tag", async (agent) => {
    const listed = await serf(agent, "members", "-tag=apart=1");
    return listed.split("\n").filter(Boolean).length === agents.length;
  });
}
