/** Each clause of the contracts of stores, sets and counters is exercised and checked. */
import { expect, test } from "vitest";
import { createRoot } from "../../../../src/cli/main.ts";
import { parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";
import { maelstromCommands } from "../../../../testnet/commands/maelstrom/command.ts";
import { nemesisFaults } from "../../../../testnet/commands/maelstrom/nemesis.ts";
import { type Message, parseMessage } from "../../../../testnet/run/maelstrom/router/message.ts";
import { Schemas } from "../../../../testnet/run/maelstrom/router/schemas.ts";
import { createServices } from "../../../../testnet/run/maelstrom/services.ts";
import { checkWorkload } from "../../../../testnet/run/scenario/maelstrom-verdict.ts";
import { keyValueScripts } from "../../../../testnet/run/maelstrom/workloads/key-value.ts";
import {
  type Ask,
  type Body,
  ErrorReply,
} from "../../../../testnet/run/maelstrom/workloads/workload.ts";
import type { WorkloadName } from "../../../../testnet/run/maelstrom/workloads/workloads.ts";

function verdictOf(workload: WorkloadName, events: object[], finalReads = 0): string {
  const all = parseHistory(events.map((each) => JSON.stringify(each)).join("\n"));
  const ending = { finalFrom: all.length - finalReads, silent: [] };
  const { ok, seen, warnings = [] } = checkWorkload(all, { workload }, ending);
  return ok ? ["ok", ...warnings].join(": ") : seen;
}

type Flaw = (request: Body, serve: (request: Body) => Body) => Body;

/** Runs concurrent clients against a store. Some requests and replies are lost. */
async function testStore(seed: number, flaw: Flaw, lossShare = 0.05): Promise<string> {
  const float = seededRandom(seed);
  const store = createServices({ float }).get("lin-kv")!;
  const newScript = keyValueScripts({ random: { float } });
  const events: object[] = [];
  const travel = async () => {
    for (let turns = 30 * float(); turns > 0; turns--) await Promise.resolve();
    if (float() < lossShare) throw new ErrorReply(0);
  };
  const ask: Ask = async (request) => {
    await travel();
    const reply = flaw(request, (each) => store("", each));
    await travel();
    if (reply.type === "error") throw new ErrorReply(reply.code);
    return reply;
  };
  const client = async (index: number) => {
    const script = newScript({ index, clients: 12, nodes: 3 });
    for (let count = 0; count < 80; count++) {
      const action = script.next();
      const invoke = { ...action, process: index, type: "invoke" };
      events.push(invoke);
      const outcome = await action.perform(ask).then(
        (value) => ({ type: "ok", value }),
        ({ code, isDefinite }: ErrorReply) => ({ type: isDefinite ? "fail" : "info", code }),
      );
      events.push({ ...invoke, ...outcome });
    }
  };
  await Promise.all(Array.from({ length: 12 }, (_, index) => client(index)));
  return verdictOf("lin-kv", events);
}

test.each([0, 0.05, 0.4])("a correct store passes at a loss of %d", async (loss) => {
  for (let seed = 1; seed <= 5; seed++)
    expect(await testStore(seed, (request, serve) => serve(request), loss)).toBe("ok");
});

const refusing =
  (code: number, when: (request: Body) => boolean): Flaw =>
  (request, serve) =>
    when(request) ? { type: "error", code } : serve(request);
const withCasCode =
  (code: number): Flaw =>
  (request, serve) => ({ ...serve(request), ...(request.type === "cas" && { code }) });

test.each<[string, Flaw, RegExp]>([
  ["has no cas", refusing(10, ({ type }) => type === "cas"), /^no cas succeeded/],
  [
    "refuses some matches",
    refusing(22, ({ from }) => Number(from) % 2 === 1),
    /^key .*22, but no order/,
  ],
  ["calls a mismatch a missing key", withCasCode(20), /^key .*the key existed/],
  ["calls a missing key a mismatch", withCasCode(22), /^key .*22/],
  [
    "creates keys by cas",
    (request, serve) => serve({ ...request, create_if_not_exists: true }),
    /^key/,
  ],
  ["drops a write of 0", (request, serve) => (request.value === 0 ? {} : serve(request)), /^key/],
])("a store that %s is noticed", async (_name, flaw, verdict) => {
  expect(await testStore(1, flaw)).toMatch(verdict);
});

test("a store that serves no read after recovery is inconclusive", () => {
  const events = ["write ok", "read ok", "read fail"].flatMap((step) => {
    const [f, outcome] = step.split(" ");
    return ["invoke", outcome].map((type) => ({ process: 0, type, f, value: 1 }));
  });
  expect(verdictOf("lin-kv", events, 1)).toMatch(/^no node served a read/);
});

test("a write that is refused for a missing key fails", () => {
  const write = { process: 0, type: "invoke", f: "write", value: 1 };
  const events = [write, { ...write, type: "fail", code: 20 }];
  expect(verdictOf("lin-kv", events)).toMatch(/^a write was refused with error 20/);
});

test("every node has a client that only reads, and finally reads every key", () => {
  const newScript = keyValueScripts({ random: { float: seededRandom(1) } });
  const scripts = [0, 1, 2, 3].map((index) => newScript({ index, clients: 4, nodes: 2 }));
  const onlyRead = scripts.map((script) =>
    Array.from({ length: 50 }, () => script.next()).every(({ f }) => f === "read"),
  );
  expect(onlyRead).toEqual([false, false, true, true]);
  const keys = scripts.map((script) => Array.from(script.finalReads!(), ({ key }) => key));
  expect(keys).toEqual([[0, 2], [0, 2], [1], [1]]);
});

test.each<[WorkloadName, string, unknown[], RegExp]>([
  ["g-set", "add 1, read [], add 2 info", [[1], [1]], /^ok$/],
  ["g-set", "add 1, read [7]", [[1]], /^element 7 was read, but nobody/],
  ["g-set", "add 1, add 2 info, read [2]", [[1]], /^element 2 had been read/],
  ["g-set", "add 1, add 2 info", [[1], [1, 2]], /^the final reads disagree/],
  ["broadcast", "add 1", [[1, 1]], /^element 1 was added once/],
  ["pn-counter", "add 1, add 4 info, add -2 info, read -2", [3, 3], /^ok$/],
  ["pn-counter", "add 1, add 4 info, add -2 info", [2], /^wrong count/],
  ["g-counter", "add 1, add 4 info", [1, 5], /^the final reads disagree/],
  ["g-counter", "add 1, read 2, add 4", [5], /^a read was out of range/],
])("%s judges `%s` with the final reads %j", (workload, steps, final, verdict) => {
  const all = [...steps.split(", "), ...final.map((value) => `read ${JSON.stringify(value)}`)];
  const events = all.flatMap((step, process) => {
    const [f, value, outcome = "ok"] = step.split(" ");
    return ["invoke", outcome].map((type) => ({ process, type, f, value: JSON.parse(value!) }));
  });
  expect(verdictOf(workload, events, final.length)).toMatch(verdict);
});

test.each<[WorkloadName, string, string, string | undefined]>([
  ["broadcast", "topology", '"topology":{}}', "topology"],
  ["broadcast", "read", '"messages":null,"msg_id":3}', undefined],
  ["echo", "init", '"node_id":"n0"}', undefined],
  ["echo", "echo", '"echo":1,"msg_id":null}', "msg_id"],
  ["echo", "echo", '"echo":1},"time":1', "time"],
  ["unique-ids", "generate", '"id":1.5}', undefined],
  ["g-counter", "read", '"value":3.0}', "value"],
  ["kafka", "list_committed_offsets", '"offsets":{"1.5":1}}', undefined],
  ["kafka", "poll", '"msgs":{"1":[[1e3,1]]}}', "msgs"],
])("in %s, the reply to %s with %s is refused for %s", (workload, asked, rest, field) => {
  const line = `{"src":"n0","dest":"c1","body":{"type":"${asked}_ok","in_reply_to":1,${rest}}`;
  const message = parseMessage(line) as Message;
  const schemas = new Schemas(workload);
  schemas.checkEnvelope("n0", message);
  schemas.checkReply("n0", asked, message);
  expect(schemas.refusals[0]?.split('"')[1]).toBe(field);
});

test("three partitions cut off each of three nodes, whichever is the leader", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const faults = nemesisFaults({
      seed,
      nodes: 3,
      kinds: ["partition"],
      forMs: 100,
      intervalMs: 10,
    });
    const sides = faults.slice(0, 5).flatMap(({ command }) => command.args);
    expect(sides).toEqual(expect.arrayContaining(["0", "1", "2"]));
  }
});

test("some later partitions have overlapping majorities", () => {
  const faults = nemesisFaults({
    seed: 1,
    nodes: 5,
    kinds: ["partition"],
    forMs: 600,
    intervalMs: 10,
  });
  const sides = faults.map(({ command }) => command.args.length).filter(Boolean);
  expect([...new Set(sides)]).toEqual([2, 5]);
});

test.each([
  "test -w echo --bin node --nodes n1 --log-stderr",
  "test -w broadcast --topology tree4 --latency 5 --latency-dist exponential",
  "test --rate 0 --concurrency 10n --nemesis partition --nemesis-interval 2 --test-count 3",
  "test -w txn-list-append --node-count 2 --time-limit 1 --consistency-models serializable",
  "serve",
])("the tutorial's flags are accepted: %s", (line) => {
  const root = createRoot();
  maelstromCommands(root.command("maelstrom"));
  root.parse(["maelstrom", ...line.split(" ")], { from: "user" });
  expect(root.invocation).toBeDefined();
});
