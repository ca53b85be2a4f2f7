/** The scripts of the workload `kafka` against a log in memory, judged by the model `kafka`. */
import { expect, test } from "vitest";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { parseLine } from "../../../../testnet/judge/checkers/history-line.ts";
import { kafkaScripts } from "../../../../testnet/run/maelstrom/workloads/kafka.ts";
import {
  type Action,
  type Body,
  MalformedReply,
} from "../../../../testnet/run/maelstrom/workloads/workload.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";

type Pair = [offset: number, message: number];
type Server = (request: Body) => Body;
/** Replaces a part of the correct server. */
type Bug = {
  append?(log: Pair[], message: number): number;
  read?(log: Pair[], from: number): Pair[];
};

/** Its message is the outcome. */
class NoAnswer extends Error {}

function append(log: Pair[], message: number, offset = 3 * log.length): number {
  log.push([offset, message]);
  return offset;
}

const read = (log: Pair[], from: number) => log.filter(([offset]) => offset >= from).slice(0, 4);

function serverWith(bug: Bug = {}): Server {
  const logs: Record<string, Pair[]> = {};
  const parts = { append, read, ...bug };
  return ({ type, key, msg, offsets }) => {
    if (type === "send")
      return { offset: parts.append((logs[key as string] ??= []), msg as number) };
    if (type !== "poll") return { offsets: {} };
    const found = Object.entries(offsets as object).map(([name, from]) => [
      name,
      logs[name] ? parts.read(logs[name], from) : null,
    ]);
    return { msgs: Object.fromEntries(found) };
  };
}

/** Refuses some requests, and lets others time out, which then take effect much later or never. */
function unreliable(server: Server, seed: number): Server {
  const random = seededRandom(seed);
  const late: Body[] = [];
  return (request) => {
    if (late.length > 0 && random.float() < 0.05) server(late.pop()!);
    if (random.float() > 0.1) return server(request);
    if (random.float() < 0.5) throw new NoAnswer("fail");
    late.push(request);
    throw new NoAnswer("info");
  };
}

async function verdictOf(server: Server, seed = 1, turnsOfEach = 200) {
  const newScript = kafkaScripts({ random: seededRandom(seed) });
  const scripts = [newScript(), newScript(), newScript()];
  const lines: string[] = [];
  const run = async (process: number, actions: Iterable<Action>) => {
    for (const action of actions) {
      const record = (type: string, value?: unknown) =>
        lines.push(JSON.stringify({ process, type, f: action.f, value }));
      record("invoke", action.value);
      try {
        record("ok", await action.perform((request) => Promise.resolve(request).then(server)));
      } catch (error) {
        if (!(error instanceof NoAnswer)) throw error;
        record(error.message);
      }
    }
  };
  const turns = Array.from({ length: turnsOfEach });
  await Promise.all(
    scripts.map((script, at) =>
      run(
        at,
        turns.values().map(() => script.next()),
      ),
    ),
  );
  await Promise.all(scripts.map((script, at) => run(at, script.finalReads!())));
  return checkHistory(lines.join("\n"), "kafka");
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  "a sparse log with errors and timeouts passes: seed %i",
  async (seed) => {
    const verdict = await verdictOf(unreliable(serverWith(), seed + 100), seed);
    expect(verdict).toMatchObject({ problems: [], inconclusive: null });
    expect(Math.min(verdict.counts.failed, verdict.counts.unknown)).toBeGreaterThan(0);
  },
);

test("the final polls read a long log to its end, although each returns few messages", async () => {
  const server = serverWith();
  const sparing: Server = (request) => {
    const reply = server(request);
    if (request.type !== "poll") return reply;
    const logs = Object.entries(reply.msgs as Record<string, Pair[] | null>);
    return { msgs: Object.fromEntries(logs.filter(([, log]) => log?.length).slice(0, 1)) };
  };
  expect(await verdictOf(sparing, 1, 400)).toMatchObject({ problems: [], inconclusive: null });
});

function appendAndRefuse(log: Pair[], message: number): number {
  const offset = append(log, message);
  if (message === 2) throw new NoAnswer("fail");
  return offset;
}

/** Misbehaves only in some polls, so that the others show that nothing is lost. */
function sometimes(change: (pairs: Pair[]) => Pair[]): Bug {
  const random = seededRandom(1);
  const served = new Set<Pair>();
  return {
    read(log, from) {
      const pairs = read(log, from);
      if (pairs.length > 2 && pairs.every((pair) => served.has(pair)) && random.float() < 0.5)
        return change(pairs);
      for (const pair of pairs) served.add(pair);
      return pairs;
    },
  };
}

test.each<[string, Bug]>([
  [
    "(inconsistent-offsets)",
    { append: (log, message) => append(log, message, Math.min(log.length, 5)) },
  ],
  [
    "(duplicate)",
    { append: (log, message) => Math.min(append(log, message), append(log, message)) },
  ],
  ["(G1a)", { append: appendAndRefuse }],
  [
    "nobody sent it",
    { append: (log, message) => Math.max(append(log, -message), append(log, message)) },
  ],
  ["(lost-write)", { read: (log, from) => read(log.toSpliced(2, 1), from) }],
  ["(unseen)", { read: (log, from) => read(log.slice(0, -1), from) }],
  [
    "(nonmonotonic-send)",
    { append: (log, message) => append(log, message, 99 - message), read: () => [] },
  ],
  ["(nonmonotonic-poll)", { read: (log, from) => read(log, from - 1) }],
  ["(int-nonmonotonic-poll)", sometimes((pairs) => [...pairs, ...pairs])],
  ["(poll-skip)", sometimes((pairs) => pairs.slice(1))],
  ["(int-poll-skip)", sometimes((pairs) => pairs.toSpliced(1, 1))],
])("a planted bug is reported as %s", async (anomaly, bug) => {
  expect((await verdictOf(serverWith(bug))).problems).toEqual([expect.stringContaining(anomaly)]);
});

function answering(type: string, json: string): Server {
  const server = serverWith();
  return (request) => (request.type === type ? (parseLine(json) as Body) : server(request));
}

test.each([
  ["send", "{}"],
  ["send", '{"offset":"1"}'],
  ["send", '{"offset":1.5}'],
  ["send", '{"offset":{"rawJSON":"1"}}'],
  ["poll", '{"msgs":null}'],
  ["poll", '{"msgs":[]}'],
  ["poll", '{"msgs":{"9":[0,1]}}'],
  ["poll", '{"msgs":{"9":[[null,1]]}}'],
  ["list_committed_offsets", '{"offsets":{"9":null}}'],
])("a reply to %s of %s is malformed", async (type, json) => {
  await expect(verdictOf(answering(type, json))).rejects.toThrow(MalformedReply);
});

test.each([
  ["send", '{"offset":-1}'],
  ["poll", '{"msgs":{}}'],
  ["poll", '{"msgs":{"__proto__":[[90071992547409931,{"a":null}]]}}'],
])("a program that always answers %s with %s fails", async (type, json) => {
  expect((await verdictOf(answering(type, json))).problems).toHaveLength(1);
});
