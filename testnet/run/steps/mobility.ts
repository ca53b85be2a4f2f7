/** `testnet sleep` and `testnet roam`: nodes that behave like laptops. */
import { setTimeout as delay } from "node:timers/promises";
import { type CommandContext, silent } from "../../../src/cli/context.ts";
import { humanDuration } from "../../../src/cli/format.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../src/core/errors.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { applyPartition } from "../../lab/netns/firewall.ts";
import { changeAddress, nextAddress, setCables } from "../../lab/netns/mobility.ts";
import { addressOf } from "../../lab/netns/namespaces.ts";
import type { NatKind } from "../../lab/netns/nat.ts";
import { applyLinks } from "../../lab/netns/shaping.ts";
import { changeNodes, changeRecord, commandFor, openTestnet } from "../../lab/record/testnet.ts";
import { connect, nodeState, selectedNodes } from "../../lab/processes/nodes.ts";
import type { NodeRecord, TestnetRecord } from "../../lab/record/schema.ts";
import { pause, resume } from "./start-stop.ts";

type SleepOptions = {
  readonly dir: string;
  readonly for?: number;
  readonly unannounced?: boolean;
};

/** Of the daemon, until the other members know. */
const announceMs = 5_000;

/** Announces it as a laptop does whose lid is closed. Then the processes stop, and the network loses the nodes. */
export async function sleep(
  call: CommandContext,
  set: string,
  { dir, for: forMs, unannounced = false }: SleepOptions,
): Promise<number> {
  const { record } = openTestnet(dir);
  const netns = namespacesOf(record, "sleep");
  const awake = selectedNodes(set, record).filter((node) => nodeState(node) === "running");
  if (awake.length === 0) {
    throw new CoterieError("NOT_RUNNING", "none of these nodes is running", {
      hint: `see them with: ${commandFor(dir, "status")}`,
    });
  }
  const asleep = formatNodeSet(awake.map(({ index }) => index));
  return runInterruptibly(async (signal) => {
    if (!unannounced) await Promise.all(awake.map((node) => announceSleep(call, node)));
    await pause(silent(call), asleep, { dir });
    await setCables(netns, awake, "down", call.io.env);
    const until = forMs === undefined ? "" : ` for ${humanDuration(forMs)}`;
    if (!call.out.json) await call.out.printLine(`asleep: ${asleep}${until}`);
    if (forMs !== undefined) {
      try {
        await delay(forMs, undefined, { signal });
      } finally {
        await resume(silent(call), asleep, { dir });
      }
      if (!call.out.json) await call.out.printLine(`awake: ${asleep}`);
    }
    if (call.out.json) await call.out.printJson({ asleep: awake.map(({ index }) => index) });
    return exitCodes.ok;
  });
}

/** A node that cannot say so sleeps all the same, as laptops do. */
async function announceSleep({ out }: CommandContext, node: NodeRecord): Promise<void> {
  if (node.socketPath === null) return; // it has no daemon
  try {
    await connect(node).client.request("POST /v1/sleep", { timeoutMs: announceMs });
  } catch (error) {
    const { message } = toCoterieError(error);
    out.noteUnlessJson(`${node.name} sleeps unannounced: ${message}`);
  }
}

/** Gives nodes new addresses, and new routers if they are behind one. Open connections are lost without notice. */
export async function roam(
  call: CommandContext,
  set: string,
  options: { readonly dir: string; readonly nat?: NatKind },
): Promise<void> {
  const { dir, record } = openTestnet(options.dir);
  const netns = namespacesOf(record, "roam");
  const { env, script: launcher } = call.io;
  const chosen = new Set(selectedNodes(set, record).map(({ index }) => index));
  await Promise.all(
    selectedNodes(set, record).map(async (node) => {
      const after = withNextAddress(node);
      await changeAddress(netns, node, after, env);
      changeNodes(dir, [node.index], { listen: after.listen, addresses: after.addresses });
    }),
  );
  const changed = changeRecord(dir, (current) =>
    options.nat === undefined ? current : withNat(current, chosen, options.nat),
  );
  const moved = changed.nodes.filter(({ index }) => chosen.has(index));
  await applyPartition(changed, env);
  await applyLinks(changed, { dir, launcher, env });
  const addresses = moved.map((node) => ({ node: node.index, address: addressOf(node) }));
  if (call.out.json) return call.out.printJson({ moved: addresses });
  for (const { node, address } of addresses) {
    await call.out.printLine(`node ${node} has the address ${address}`);
  }
}

function withNat(record: TestnetRecord, chosen: ReadonlySet<number>, kind: NatKind): TestnetRecord {
  const netns = namespacesOf(record, "roam");
  const nat = record.nodes.map(({ index }) =>
    chosen.has(index) ? kind : (netns.nat?.[index] ?? "none"),
  );
  return { ...record, netns: { ...netns, nat } };
}

/** The daemon keeps its port. */
function withNextAddress(node: NodeRecord): NodeRecord {
  const listen = nextAddress(node);
  const [before, after] = [addressOf(node), addressOf({ listen })];
  const addresses = node.addresses.map((address) => address.replace(`/${before}/`, `/${after}/`));
  return { ...node, listen, addresses };
}

function namespacesOf(
  { netns }: TestnetRecord,
  command: string,
): NonNullable<TestnetRecord["netns"]> {
  if (netns !== undefined) return netns;
  throw new CoterieError("USAGE", `testnet ${command} is for nodes in network namespaces`, {
    hint: "start the testnet with --net netns",
  });
}
