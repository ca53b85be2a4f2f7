import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { DocProvider, type DocProviderOptions } from "../../../src/yjs.ts";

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
    waitForMembers: true,
  });
  const atSync = new Promise((resolve) => {
    provider.once("sync", () => resolve(doc.getMap().toJSON()));
  });
  expect(await atSync).toEqual({ title: "Board", cards: 3 });
});
