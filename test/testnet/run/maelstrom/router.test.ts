/** The parts of the router that need no process. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { createRoot } from "../../../../src/cli/main.ts";
import { parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { maelstromCommands } from "../../../../testnet/commands/maelstrom/command.ts";
import { gossipFigures } from "../../../../testnet/run/maelstrom/figures.ts";
import { monotonicMs } from "../../../../testnet/run/maelstrom/message-journal.ts";
import { nemesisFaults } from "../../../../testnet/commands/maelstrom/nemesis.ts";
import { Lag } from "../../../../testnet/run/maelstrom/router/lag.ts";
import { Load } from "../../../../testnet/run/maelstrom/router/load.ts";
import {
  createMessage,
  type Message,
  parseMessage,
} from "../../../../testnet/run/maelstrom/router/message.ts";
import { Network } from "../../../../testnet/run/maelstrom/router/network.ts";
import { MaelstromProgram } from "../../../../testnet/run/maelstrom/router/program.ts";
import { flagsText, parseFlags } from "../../../../testnet/run/maelstrom/settings.ts";
import {
  checkAvailability,
  checkWorkload,
} from "../../../../testnet/run/scenario/maelstrom-verdict.ts";
import { topologyNames, topologyOf } from "../../../../testnet/run/maelstrom/workloads/topology.ts";

const idsOf = (count: number) => Array.from({ length: count }, (_, at) => `n${at}`);

/** Runs a broadcast in virtual time, in which each value is sent to all other nodes. `answer` can spoil the reply to a read. */
async function broadcast(
  count: number,
  answer: (values: unknown[], node: string) => object | undefined,
) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const settings = { workload: "broadcast", rate: 100, concurrency: "1n", latency: 100 } as const;
  const network = new Network({ ...settings, random: () => 0.5, record: () => undefined });
  const nodes = idsOf(count);
  for (const name of nodes) {
    const values: unknown[] = [];
    const receive = ({ line }: Message) => {
      const { src, body } = JSON.parse(line);
      if (body.type !== "read") values.push(body.message);
      if (nodes.includes(src)) return;
      const others = body.type === "read" ? [] : nodes.filter((other) => other !== name);
      for (const other of others) network.send(name, createMessage(name, other, body));
      const fields = body.type === "read" ? answer([...values], name) : {};
      const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...fields };
      if (fields) queueMicrotask(() => network.send(name, createMessage(name, src, reply)));
    };
    network.endpoints.set(name, { name, receive });
  }
  let history = "";
  const record = (event: object) =>
    void (history += `${JSON.stringify({ ...event, time: Math.floor(monotonicMs()) })}\n`);
  const load = new Load({ settings, nodes: count, network, serving: new Set(nodes), record });
  load.start();
  await vi.advanceTimersByTimeAsync(3_000);
  await Promise.all([load.stop(), vi.advanceTimersByTimeAsync(3_000)]);
  const finalFrom = load.operations;
  const finishing = load.finish(0);
  await vi.waitUntil(() => load.operations > finalFrom);
  const [silent] = await Promise.all([finishing, vi.advanceTimersByTimeAsync(10_000)]);
  const operations = parseHistory(history);
  const status = {
    problem: null,
    notes: [...load.notes.values()],
    requestsPerSecond: load.requestsPerSecond,
    lagMs: 0,
  };
  const verdict = checkWorkload(operations, settings, { finalFrom, silent });
  return { operations, verdict, figures: gossipFigures(history, operations, status) };
}

test("25 nodes pass with null for an empty list, and get the figures of their protocol", async () => {
  let nulls = 0;
  const { operations, verdict, figures } = await broadcast(25, (values) => {
    if (values.length === 0) nulls++;
    return { messages: values.length === 0 ? null : values };
  });
  const additions = operations.filter(({ name }) => name === "add").length;
  expect([verdict.ok, figures.availability, nulls > 0]).toEqual([true, 1, true]);
  expect(figures.messagesPerOperation).toBeCloseTo((24 * additions) / operations.length, 1);
  expect(Math.abs(figures.requestsPerSecond - 100)).toBeLessThan(10);
  expect(figures.spreadMs!.median).toBeGreaterThan(70);
  expect(figures.spreadMs!.max).toBeLessThanOrEqual(100);
});

test("a malformed reply costs availability, and is explained", async () => {
  const { operations, verdict, figures } = await broadcast(3, (values) =>
    values.length < 5 ? {} : { messages: values },
  );
  expect(verdict.ok).toBe(true);
  expect(figures.notes).toEqual([expect.stringContaining('but "messages" is missing')]);
  expect([0.9, 1].map((share) => checkAvailability(operations, share).ok)).toEqual([true, false]);
});

test.each([
  [{ messages: [] }, /is missing from what process 1 read/],
  [{ type: "error", code: 11 }, /a final read did not succeed/],
  [undefined, /the program hangs: n1/],
])("one node that reads %j is enough to deny a pass", async (reply, reason) => {
  const { verdict } = await broadcast(3, (messages, node) =>
    node === "n1" ? reply : { messages },
  );
  expect(verdict).toMatchObject({ ok: false, seen: expect.stringMatching(reason) });
});

test("every message reaches a program with one id, and otherwise unchanged", async () => {
  const pipe = new PassThrough();
  const echoed: string[] = [];
  const onMessage = ({ line }: Message) => void echoed.push(line);
  const program = new MaelstromProgram({
    name: "n0",
    stdin: pipe,
    stdout: pipe,
    onMessage,
    onMistake: expect.unreachable,
  });
  const fields = '"src":"n1","dest":"n0","body":{"id":9007199254740993}';
  for (const line of [`{${fields}}`, `{${fields}}`, `{"id":7,${fields}}`])
    program.receive(parseMessage(line) as Message);
  await expect.poll(() => echoed).toEqual([1, 2, 7].map((id) => `{"id":${id},${fields}}`));
});

test.each([
  ["one long stall", [100, 2_000], true],
  ["a lasting backlog", Array(20).fill(700), true],
  ["many short delays", Array(100).fill(370), false],
  ["a busy machine", [...Array(500).fill(140), 900], false],
])("the router knows whether it is behind after %s", (_name, gapsMs, isBehind) => {
  const lag = new Lag();
  let nowMs = 0;
  for (const gapMs of gapsMs) lag.tick((nowMs += gapMs));
  expect(lag.isBehind).toBe(isBehind);
});

test.each(topologyNames)("the topology %s is symmetric and connected", (name) => {
  for (const count of [1, 2, 5, 25]) {
    const topology = topologyOf(name, idsOf(count));
    const reached = new Set(["n0"]);
    for (const node of reached) {
      for (const other of topology[node]!) reached.add(other);
      expect(
        topology[node]!.every((other) => other !== node && topology[other]!.includes(node)),
      ).toBe(true);
    }
    expect(reached.size).toBe(count);
  }
});

test("every seed of the nemesis partitions the nodes for a good part of an exercise", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const [first, second] = nemesisFaults({
      seed,
      nodes: 5,
      kinds: ["partition"],
      forMs: 20_000,
      intervalMs: 10_000,
    });
    expect(first!.command.verb).toBe("partition");
    expect((second?.atMs ?? 20_000) - first!.atMs).toBeGreaterThanOrEqual(5_000);
  }
});

test("the 14 commands of the guide are accepted, and their scenarios keep the flags", () => {
  const guide = readFileSync(
    join(import.meta.dirname, "../../../../docs/guides/maelstrom.md"),
    "utf8",
  );
  const lines = Array.from(guide.matchAll(/^\| \d\w? \| `(.*)` \|$/gm), ([, flags]) => flags);
  expect(lines).toHaveLength(14);
  for (const line of lines) {
    const root = createRoot();
    maelstromCommands(root.command("maelstrom"));
    root.parse(`maelstrom test --bin node --seed 7 ${line}`.split(" "), { from: "user" });
    const options = root.invocation!.command.opts();
    const { seed, rate, latency, concurrency, consistencyModels } = options;
    expect(parseFlags(flagsText(options).split(" "))).toEqual({
      seed,
      rate,
      latency,
      concurrency,
      consistencyModels,
    });
  }
});
