/**
 * What an event costs depends on the event, not on how much there is already: a node reads as many rows of its store with
 * many items or members as with few.
 */
import { expect, onTestFinished, test } from "vitest";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { limits } from "../../src/core/limits.ts";
import { startFeatures } from "../../src/daemon/start-features.ts";
import { feature as files } from "../../src/features/files/shares/index.ts";
import { LogCompactor } from "../../src/features/data/logs/compactor.ts";
import { followLog, readTail } from "../../src/features/data/logs/follow.ts";
import { watchMembers } from "../../src/features/network/members/members.ts";
import { feature as services } from "../../src/features/programs/services/index.ts";
import { memberKey } from "../../src/membership/metadata.ts";
import type { Entry } from "../../src/state/format/entry.ts";
import { logAppend } from "../../src/crdt/log.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { watchKeys } from "../../src/crdt/watch.ts";
import { makeBatch, somePeer, stampOf, testWriter, type TestWriter } from "../../harness/state.ts";
import { until } from "../support/api-server.ts";
import { countingStore } from "../support/counting-store.ts";
import { createFeatureContext, grantTo, type TestContext } from "../support/feature-context.ts";
import { openNamespace } from "../../src/features/framework/namespace-resolver.ts";

type Scene = {
  readonly context: TestContext;
  readonly signal: AbortSignal;
  /** Rows read until the condition holds. */
  rowsRead(event: () => unknown, isOver: () => boolean): Promise<number>;
};

async function startScene(): Promise<Scene> {
  const counter = countingStore();
  const context = await createFeatureContext({ store: counter.store });
  const features = await startFeatures([files, services], context);
  const end = new AbortController();
  onTestFinished(async () => {
    end.abort();
    await features.stop();
    context.stop();
  });
  const rowsRead: Scene["rowsRead"] = async (event, isOver) => {
    const before = counter.rows;
    await event();
    await until(isOver);
    return counter.rows - before;
  };
  return { context, signal: end.signal, rowsRead };
}

function collect<T>(items: AsyncIterable<T>): T[] {
  const seen: T[] = [];
  const read = async (): Promise<void> => {
    for await (const item of items) seen.push(item);
  };
  read().catch(() => undefined); // aborted at the end
  return seen;
}

async function rowsOfLogEvents(items: number): Promise<Record<string, number>> {
  const { context, signal, rowsRead } = await startScene();
  const { clock, node, state } = context;
  const item = logAppend("log", { kind: "text", bytes: encodeUtf8("x") });
  for (let left = items; left > 0; left -= limits.batchEntriesMax) {
    const entries = Array.from({ length: limits.batchEntriesMax }, () => item);
    state.author.write([{ namespace: "default", entries }], clock.wallMs());
  }
  const options = { prefix: "", cursor: undefined, types: undefined };
  const watched = collect(watchKeys(context, "default", options, signal));
  const followed = collect(followLog(context, "default", "log", 3, signal));
  await until(() => followed.length === 3);
  const append = await rowsRead(
    () => node.write("default", [item]),
    () => followed.length === 4 && watched.length === 1,
  );
  const tail = await rowsRead(
    () => readTail(context, "default", "log", { limit: 10, before: undefined }, signal),
    () => true,
  );
  const compactor = new LogCompactor(context);
  const changed = { isCompacted: false };
  node.onChange(() => (changed.isCompacted = true));
  const compact = await rowsRead(
    () => {
      for (let left = limits.logCompactionItems; left > 0; left--) {
        compactor.countAppend(openNamespace(context, { ns: "default" }), "log", [{ items: 1 }]);
      }
    },
    () => changed.isCompacted,
  );
  return { append, compact, tail };
}

async function rowsOfMemberEvents(count: number): Promise<Record<string, number>> {
  const { context, signal, rowsRead } = await startScene();
  const { clock, members, state } = context;
  let seq = 1n;
  const write = (writer: TestWriter, key: string, value: unknown): void => {
    const bytes = encodeUtf8(JSON.stringify(value));
    const entry: Entry = registerEntry(memberKey(writer.identity.peer) + key, {
      kind: "json",
      bytes,
    });
    const [prev, stamp] = [new Uint8Array(32).fill(1), stampOf(clock.wallMs(), Number(++seq))];
    const batch = makeBatch({ writer, namespace: "sys", seq, prev, stamp, entries: [entry] });
    expect(state.ingest(batch.bundle(), somePeer, clock.wallMs())).toMatchObject({ applied: 1 });
  };
  const writers = Array.from({ length: count }, (_, index) => testWriter(`member ${index}`));
  context.admission.roster.add(writers.map(({ identity }) => grantTo(identity.peer)));
  for (const writer of writers) {
    write(writer, "", { name: "m", version: "1" });
    write(writer, "/files", { quota: 2 ** 33, free: 2 ** 32 });
    write(writer, "/services/web", { http: true });
  }
  const watched = collect(watchMembers(context, signal));
  await until(() => watched.length === count + 1);
  const [writer] = writers;
  const space = await rowsRead(
    () => write(writer!, "/files", { quota: 2 ** 33, free: 2 ** 32 - 1 }),
    () => true,
  );
  const service = await rowsRead(
    () => write(writer!, "/services/web", { http: false }),
    () => true,
  );
  const metadata = await rowsRead(
    () => write(writer!, "", { name: "new", version: "1" }),
    () => watched.at(-1)?.name === "new",
  );
  expect(members.name(writer!.identity.peer)).toBe("new");
  return { space, service, metadata };
}

test.each([
  ["a log", rowsOfLogEvents, 512, 5_120],
  ["the member list", rowsOfMemberEvents, 20, 200],
])("an event of %s reads as many rows when it is long", async (_, measure, few, many) => {
  const [small, large] = [await measure(few), await measure(many)];
  for (const [event, rows] of Object.entries(large)) {
    expect(rows, event).toBeLessThan(1.5 * small[event]! + 20);
  }
});
