/** What the page of `coterie testnet ui` may call: a stream of updates, keys, the DHT, and the commands that inject and end faults. */
import { Type } from "typebox";
import { eventStream, jsonReply } from "../../../src/api/reply.ts";
import { defineRoute } from "../../../src/api/route.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { Semaphore } from "../../../src/core/semaphore.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { nodesMax } from "../../lab/processes/launch.ts";
import {
  LiveTestnet,
  type NodeState,
  nodeState,
  selectedNodes,
} from "../../lab/processes/nodes.ts";
import { runStep } from "../../run/steps/steps.ts";
import { commandFor, readRecord } from "../../lab/record/testnet.ts";
import type { TestnetRecord } from "../../lab/record/schema.ts";
import { dhtRoutes } from "./dht-routes.ts";
import { keyRoutes } from "./key-routes.ts";
import { type Action, actions, type ActionResult } from "./messages.ts";
import { Pace } from "./pace.ts";
import { RecentKeys } from "./recent-keys.ts";
import { watchTestnet } from "./watch-testnet.ts";

const ActionRequest = Type.Object(
  { nodes: Type.Array(Type.Integer({ minimum: 0 }), { maxItems: nodesMax }) },
  { additionalProperties: false },
);
const ActionReply = Type.Object({ command: Type.String() });

export type TestnetRoutes = ReturnType<typeof testnetRoutes>[number];

export function testnetRoutes(call: CommandContext, dir: string) {
  const testnet = new LiveTestnet(dir);
  const pace = new Pace();
  const recent = new RecentKeys();
  const turns = new Semaphore(1);
  /** One after the other, since each changes the record of the testnet. */
  const run = (action: Action, nodes: readonly number[]): Promise<ActionResult> =>
    turns.run(async () => {
      const words = wordsOf(action, nodes, readRecord(dir).record);
      await runStep(call, dir, words);
      return { command: commandFor(dir, words.join(" ")) };
    });
  const updates = defineRoute("GET /v1/updates", {
    summary:
      "Get the state of all nodes, their links and the injected faults, and again when they change",
    response: { as: "events", schema: Type.Unknown() },
    handle: ({ signal }) => {
      return eventStream(watchTestnet(dir, signal, pace, recent), (view) => ({
        data: JSON.stringify(view),
      }));
    },
  });
  const commands = actions.map((action) => {
    return defineRoute(`POST /v1/${action}`, {
      summary: `Run coterie testnet ${action}`,
      body: { as: "json", schema: ActionRequest },
      response: { as: "json", schema: ActionReply },
      handle: async ({ body }) => jsonReply(await run(action, body.value.nodes)),
    });
  });
  return [updates, ...commands, ...keyRoutes(testnet, pace, recent), ...dhtRoutes(testnet, pace)];
}

function wordsOf(action: Action, nodes: readonly number[], record: TestnetRecord): string[] {
  if (action === "heal") return [action];
  if (nodes.length === 0) throw new CoterieError("USAGE", "click one or more nodes first");
  const chosen = nodes.toSorted((a, b) => a - b);
  if (action !== "partition") return [action, formatNodeSet(affected(action, chosen, record))];
  if (chosen.length === record.nodes.length)
    throw new CoterieError("USAGE", "select only the nodes of one side");
  return [action, ...cutOff(chosen, record), ...(record.silent ? ["--silent"] : [])];
}

const statesBefore = {
  pause: ["running"],
  resume: ["paused"],
  kill: ["running", "paused", "ended"],
  start: ["stopped", "ended"],
} as const satisfies Partial<Record<Action, readonly NodeState[]>>;

/** The commands pass over nodes in other states with a note, which the page would not show. Throws `REFUSED` if that leaves none. */
function affected(
  action: keyof typeof statesBefore,
  chosen: readonly number[],
  record: TestnetRecord,
): number[] {
  const wanted: readonly NodeState[] = statesBefore[action];
  const nodes = selectedNodes(formatNodeSet(chosen), record);
  const found = nodes.filter((node) => wanted.includes(nodeState(node)));
  if (found.length > 0) return found.map(({ index }) => index);
  const states = nodes.map((node) => `${node.name} is ${nodeState(node)}`);
  throw new CoterieError("REFUSED", `nothing to ${action}: ${states.join(", ")}`);
}

/** The partition in which these nodes reach only each other. Nodes that are apart already stay apart. */
export function cutOff(
  chosen: readonly number[],
  { nodes, partition, oneWay }: Pick<TestnetRecord, "nodes" | "partition" | "oneWay">,
): string[] {
  const groups = partition ?? [nodes.map(({ index }) => index)];
  const others = groups
    .map((group) => group.filter((index) => !chosen.includes(index)))
    .filter((group) => group.length > 0);
  const cuts = oneWay.map(({ from, to }) => `${formatNodeSet(from)}>${formatNodeSet(to)}`);
  return [...[...others, chosen].map(formatNodeSet), ...cuts];
}
