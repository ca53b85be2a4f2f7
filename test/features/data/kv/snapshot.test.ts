import { expect, onTestFinished, test } from "vitest";
import { limits } from "../../../../src/core/limits.ts";
import { encodeValue } from "../../../../src/core/value.ts";
import { readSnapshot, SnapshotEvent } from "../../../../src/features/data/kv/snapshot.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { mergeClasses } from "../../../../src/state/format/entry.ts";
import { encodeFields } from "../../../../src/state/format/record-fields.ts";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { makeBatch, somePeer, stampOf, testWriter } from "../../../../harness/state.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { slowTest } from "../../../../harness/suite.ts";

test("a snapshot has what was written, moved and deleted while it was read", async () => {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const { node, state } = context;
  const put = (key: string, text?: string): Promise<unknown> => {
    const value =
      text === undefined ? undefined : { kind: "text" as const, bytes: Buffer.from(text) };
    return node.write("n", [registerEntry(key, value)]);
  };
  const keys = Array.from({ length: 600 }, (_, index) => `k${String(index).padStart(3, "0")}`);
  await node.write(
    "n",
    keys.map((key) => registerEntry(key, { kind: "text", bytes: Buffer.from("old") })),
  );
  const selection = { prefix: "", types: undefined };
  const held = new Map<string, unknown>();
  let cursor = "";
  let pages = 0;
  for await (const page of readSnapshot(context, "n", selection, new AbortController().signal)) {
    for (const { data } of page) {
      const event = JSON.parse(data) as SnapshotEvent;
      expectSchema(SnapshotEvent, event);
      if ("cursor" in event) cursor = event.cursor;
      else if (event.deleted) held.delete(event.key);
      else held.set(event.key, event.value);
    }
    if (pages++ > 0) continue;
    await put("a", "before those that were read");
    await put("k000");
    await put("k599");
    await put("k001", "new");
  }
  expect(held.size).toBe(599);
  expect([held.get("a"), held.get("k001")]).toEqual(["before those that were read", "new"]);
  expect([held.has("k000"), held.has("k599")]).toEqual([false, false]);
  const [, revision = ""] = cursor.split("-");
  expect(state.changesAfter(BigInt(`0x${revision}`), 1)).toEqual([]);
});

slowTest("one member cannot make a key so large that nobody can read it", async () => {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const large = { kind: "bytes", bytes: new Uint8Array(62 * 1_024) } as const;
  for (let nonce = 1; nonce <= 80; nonce++) {
    const field = { name: `f${nonce}`, stamp: 1n, value: encodeValue(large) };
    const { bundle } = makeBatch({
      writer: testWriter("mallory", nonce),
      namespace: "n",
      stamp: stampOf(systemClock.wallMs(), nonce),
      entries: [
        { class: mergeClasses.multiValue, type: "multi", key: "m", body: encodeValue(large) },
        { class: mergeClasses.perWriter, type: "record", key: "r", body: encodeFields([field]) },
      ],
    });
    context.state.ingest(bundle(), somePeer, systemClock.wallMs());
  }
  const selection = { prefix: "", types: undefined };
  const sizes: number[] = [];
  for await (const page of readSnapshot(context, "n", selection, new AbortController().signal)) {
    sizes.push(...page.map(({ data }) => data.length).filter((length) => length > 1_000));
  }
  const mostChars = (limits.keyBytesReadMax * 4) / 3 + 80 * 200;
  expect(sizes).toHaveLength(2);
  for (const size of sizes) expect(size).toBeLessThan(mostChars);
});
