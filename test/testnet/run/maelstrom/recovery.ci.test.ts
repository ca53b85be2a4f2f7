/** The scripts of logs and transactions against two nodes in memory, judged as at the end of a test. */
import { describe, expect, test } from "vitest";
import { parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import type { ConsistencyModel } from "../../../../testnet/judge/checkers/transactions/consistency-models.ts";
import { availabilityOf } from "../../../../testnet/run/maelstrom/figures.ts";
import { checkWorkload } from "../../../../testnet/run/scenario/maelstrom-verdict.ts";
import {
  type Action,
  type Body,
  ErrorReply,
} from "../../../../testnet/run/maelstrom/workloads/workload.ts";
import {
  type WorkloadName,
  workloads,
} from "../../../../testnet/run/maelstrom/workloads/workloads.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { historyOf } from "../../judge/checkers/history-of.ts";
import { apply, type State, type Step } from "../../../../harness/transaction-database.ts";

/** `turn` counts the operations of the load, and is Infinity after recovery. */
type Cluster = (request: Body, node: number, turn: number) => Body;

/** Returns "passed", or else the failure or the warnings. */
async function outcomeOf(
  workload: WorkloadName,
  cluster: Cluster,
  turns: number,
  seed = 1,
  consistency: ConsistencyModel = "read-uncommitted",
): Promise<string> {
  const random = seededRandom(seed);
  const newScript = workloads[workload].scripts({ random });
  const scripts = [0, 1, 2, 3].map((index) => newScript({ index, clients: 4, nodes: 2 }));
  const lines: string[] = [];
  const perform = async (client: number, action: Action, turn: number) => {
    const record = (type: string, value?: unknown) =>
      lines.push(JSON.stringify({ process: `${client % 2}-${client}`, type, f: action.f, value }));
    record("invoke", action.value);
    try {
      record(
        "ok",
        await action.perform((request) => Promise.resolve(cluster(request, client % 2, turn))),
      );
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      record(error.code === 11 ? "fail" : "info");
    }
  };
  for (let turn = 0; turn < turns; turn++) {
    const client = Math.floor(random.float() * scripts.length);
    await perform(client, scripts[client]!.next(), turn);
  }
  await Promise.all(
    scripts.map(async (script, client) => {
      for (const action of script.finalReads?.() ?? []) await perform(client, action, Infinity);
    }),
  );
  const {
    ok,
    seen,
    inconclusive,
    warnings = [],
  } = checkWorkload(
    parseHistory(lines.join("\n")),
    { workload, consistencyModels: [consistency] },
    { finalFrom: turns, silent: [] },
  );
  if (inconclusive) return `inconclusive: ${seen}`;
  return ok ? warnings.map((text) => `warning: ${text}`).join("\n") || "passed" : `failed: ${seen}`;
}

/** Refuses some requests, and loses the replies to others. */
function unreliable(cluster: Cluster): Cluster {
  const random = seededRandom(7);
  return (...call) => {
    if (random.float() < 0.03) throw new ErrorReply(11);
    const reply = cluster(...call);
    if (random.float() < 0.03) throw new ErrorReply(0);
    return reply;
  };
}

function refusingAtLast(type: string, cluster: Cluster): Cluster {
  return (request, node, turn) => {
    if (request.type === type && node === 1 && turn === Infinity) throw new ErrorReply(11);
    return cluster(request, node, turn);
  };
}

type Change = { readonly node: number; readonly turn: number };
/** Selects and orders the changes that a node has applied. */
type View = <Item extends Change>(changes: Item[], node: number, turn: number) => Item[];

const everything: View = (changes) => changes;
const onlyOwn: View = (changes, node) => changes.filter((each) => each.node === node);
const delayed: View = (changes, node, turn) =>
  changes.filter((each) => each.node === node || each.turn < turn - 100);
const withoutEarly: View = (changes, node) =>
  changes.filter((each) => each.node === node || each.turn > 100);
const ownLast: View = (changes, node, turn) =>
  turn < Infinity
    ? changes
    : changes.toSorted((a, b) => Number(a.node === node) - Number(b.node === node));

describe("transactions", () => {
  function database(viewOf: (key: number) => View): Cluster {
    const writes: (Change & { step: Step })[][] = [];
    return ({ txn }, node, turn) => ({
      txn: (txn as Step[]).map((step) => {
        const ofKey = (writes[step[1]] ??= []);
        const state: State = new Map();
        for (const write of viewOf(step[1])(ofKey, node, turn)) apply(state, write.step);
        if (step[0] !== "r") ofKey.push({ node, turn, step });
        return apply(state, step);
      }),
    });
  }

  test.each([1, 2, 3])(
    "slow replication, errors and lost replies earn no warning: seed %i",
    async (seed) => {
      for (const workload of ["txn-rw-register", "txn-list-append"] as const)
        expect(await outcomeOf(workload, unreliable(database(() => delayed)), 300, seed)).toBe(
          "passed",
        );
    },
  );

  test.each<[string, Cluster, RegExp]>([
    ["no replication", database(() => onlyOwn), /^failed: .*(not replicated|replicas differ)/],
    [
      "early losses on retired keys",
      database(() => withoutEarly),
      /^failed: .*(not replicated|replicas differ)/,
    ],
    ["different orders", database(() => ownLast), /^failed: replicas differ/],
    [
      "a winner per key",
      database((key) => (changes, _, turn) => ownLast(changes, key % 2, turn)),
      /^failed: .*G0/,
    ],
    [
      "a node that stays down",
      refusingAtLast(
        "txn",
        database(() => everything),
      ),
      /^inconclusive: node 1 could not/,
    ],
  ])("registers with %s are reported", async (_name, cluster, expected) => {
    expect(await outcomeOf("txn-rw-register", cluster, 600)).toMatch(expected);
  });

  test("under strict serializability, one node that answers is enough", async () => {
    const outcomeWith = (isDown: (node: number) => boolean): Promise<string> => {
      const correct = database(() => everything);
      const cluster: Cluster = (request, node, turn) => {
        if (turn === Infinity && isDown(node)) throw new ErrorReply(11);
        return correct(request, node, turn);
      };
      return outcomeOf("txn-list-append", cluster, 100, 1, "strict-serializable");
    };
    expect(await outcomeWith((node) => node === 1)).toBe("passed");
    expect(await outcomeWith(() => true)).toMatch(/^inconclusive: node . could not be read/);
  });

  test("a reply that omits its writes fails", async () => {
    const cluster: Cluster = ({ txn }) => ({ txn: (txn as Step[]).filter(([f]) => f === "r") });
    expect(await outcomeOf("txn-rw-register", cluster, 20)).toMatch(/^failed: .*does not repeat/);
  });

  test("final reads do not raise the availability", () => {
    const history =
      historyOf(`0 invoke txn [["w",1,1]]; 0 ok txn []; 0 invoke txn [["w",1,2]]; 0 fail txn
      0 invoke txn [["r",1,null]]; 0 ok txn []`);
    expect(availabilityOf(parseHistory(history))).toBe(0.5);
  });

  test("appends that a node has lost are reported", async () => {
    const cluster = database(
      () => (changes, node, turn) =>
        turn === Infinity && node === 1 ? changes.slice(0, -1) : changes,
    );
    expect(await outcomeOf("txn-list-append", cluster, 100)).toMatch(/^failed: .*not replicated/);
  });
});

describe("logs", () => {
  type Design = {
    messages?: View;
    commits?: View;
    list?: (offsets: number[], turn: number) => number | undefined;
  };
  const highest = (offsets: number[]): number => Math.max(-1, ...offsets);

  function broker({
    messages = everything,
    commits = everything,
    list = highest,
  }: Design): Cluster {
    const logs: Record<string, (Change & { msg: unknown })[]> = {};
    const committed: Record<string, (Change & { offset: number })[]> = {};
    return ({ type, key, keys, msg, offsets = {} }, node, turn) => {
      const given = Object.entries(offsets as Record<string, number>);
      if (type === "send")
        return { offset: (logs[key as string] ??= []).push({ node, turn, msg }) - 1 };
      if (type === "poll") {
        const entries = (name: string) =>
          messages(logs[name] ?? [], node, turn).map((each, at) => [at, each.msg]);
        return {
          msgs: Object.fromEntries(
            given.map(([name, from]) => [name, entries(name).slice(from, from + 3)]),
          ),
        };
      }
      for (const [name, offset] of given) (committed[name] ??= []).push({ node, turn, offset });
      if (type === "commit_offsets") return {};
      const listed = (keys as string[]).map((name) => [
        name,
        list(
          commits(committed[name] ?? [], node, turn).map(({ offset }) => offset),
          turn,
        ),
      ]);
      return { offsets: Object.fromEntries(listed.filter(([, offset]) => offset !== undefined)) };
    };
  }

  test("a log that refuses every commit fails", async () => {
    const correct = broker({});
    const cluster: Cluster = (request, ...rest) => {
      if (request.type === "commit_offsets") throw new ErrorReply(11);
      return correct(request, ...rest);
    };
    expect(await outcomeOf("kafka", cluster, 100)).toMatch(/^failed/);
  });

  test("a committed offset that goes back for a while only earns a warning", async () => {
    const list: Design["list"] = (offsets, turn) => (turn % 2 === 1 ? 0 : highest(offsets));
    expect(await outcomeOf("kafka", broker({ list }), 3_000)).toMatch(/^warning: .*went back/);
  });

  test("a short test reveals ignored commits", async () => {
    expect(await outcomeOf("kafka", broker({ list: () => 0 }), 60)).toContain("was lost");
  });

  test.each<[string, Design]>([
    ["the highest commit", {}],
    ["the latest commit", { list: (offsets) => offsets.at(-1) }],
    ["the next offset", { list: (offsets) => highest(offsets) + 1 }],
  ])("listing %s earns no warning, even late", async (_name, design) => {
    expect(await outcomeOf("kafka", broker({ ...design, commits: delayed }), 1_500)).toBe("passed");
    expect(await outcomeOf("kafka", unreliable(broker(design)), 1_500, 2)).toBe("passed");
  });

  test.each<[string, Cluster, RegExp]>([
    ["invented offsets", broker({ list: () => 999_999 }), /^failed: .*invented/],
    ["ignored commits", broker({ list: () => undefined }), /^failed: .*offset was lost/],
    [
      "local commits",
      broker({ commits: onlyOwn }),
      /^failed: .*(not replicated|different committed)/,
    ],
    [
      "forgotten commits",
      broker({ list: (offsets, turn) => (turn < Infinity ? highest(offsets) : 0) }),
      /^failed: .*offset was lost/,
    ],
    [
      "an incomplete replica",
      broker({ messages: (log, node) => (node === 0 ? log : log.slice(0, 5)) }),
      /^failed: .*node 1 did not return/,
    ],
    [
      "refused listings",
      refusingAtLast("list_committed_offsets", broker({})),
      /^inconclusive: .*never succeeded on node 1/,
    ],
    [
      "refused polls",
      refusingAtLast("poll", broker({})),
      /^inconclusive: no poll succeeded on node 1/,
    ],
  ])("a log with %s is reported", async (_name, cluster, expected) => {
    expect(await outcomeOf("kafka", cluster, 1_500)).toMatch(expected);
  });
});
