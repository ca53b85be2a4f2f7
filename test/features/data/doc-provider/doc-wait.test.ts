import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { DocProvider, type DocProviderOptions } from "../../../../src/yjs.ts";

test.each([false, true])("half a document is not synced (reconnecting: %s)", async (reconnects) => {
  const [ann, doc] = [new Y.Doc(), new Y.Doc()];
  onTestFinished(() => doc.destroy());
  const items: object[] = [];
  ann.on("update", (update: Uint8Array) => {
    items.push({
      position: `${items.length}`,
      valueBase64: Buffer.from(update).toString("base64"),
    });
  });
  const client = {
    request: async () => ({ items: [...items], before: null }),
    async *stream(_route: string, { query }: { query: { search?: string } }) {
      const isFirst = items.length === 0;
      if (isFirst) ann.getMap().set("title", "Board");
      yield { item: items[0] };
      if (isFirst && reconnects) return;
      ann.getMap().set("cards", 3);
      if (query.search === "ask") yield { awaited: [] };
    },
  };
  const provider = new DocProvider({
    node: { client } as unknown as DocProviderOptions["node"],
    namespace: "default",
    key: "board",
    doc,
  });
  const atSync = new Promise((resolve) => {
    provider.once("sync", () => resolve(doc.getMap().toJSON()));
  });
  expect(await atSync).toEqual({ title: "Board", cards: 3 });
});

test.each([undefined, true, false])(
  "an empty document waits for an absent member, unless waitForMembers is false (%s)",
  async (waitForMembers) => {
    const doc = new Y.Doc();
    onTestFinished(() => doc.destroy());
    const client = {
      request: async () => ({ items: [], before: null }),
      async *stream(_route: string, input: { query: { search?: string }; signal: AbortSignal }) {
        const awaited = [{ peerId: "1", name: "ann", reason: "unreachable" }];
        if (input.query.search !== undefined) yield { awaited };
        await once(input.signal, "abort");
      },
    };
    const provider = new DocProvider({
      node: { client } as unknown as DocProviderOptions["node"],
      namespace: "default",
      key: "board",
      doc,
      ...(waitForMembers !== undefined && { waitForMembers }),
    });
    await expect
      .poll(() => (provider.synced ? "synced" : provider.waiting?.message))
      .toContain(waitForMembers === false ? "synced" : "ann (unreachable)");
    provider.stopWaiting();
    expect(provider.synced).toBe(true);
  },
);
