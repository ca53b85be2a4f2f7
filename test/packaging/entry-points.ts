/** A program that uses every entry point of the installed package, with the daemon in `a` and its web port. */
export const entryPointsProgram = `
import assert from "node:assert/strict";
import { connect, openNode } from "coterie";
import * as browser from "coterie/browser";
import { defineRoute, jsonReply, Type } from "coterie/plugin";
import { testnet } from "coterie/testnet";
import { TextBinding } from "coterie/yjs";
import { Doc } from "yjs";

const local = await connect({ dataDir: "a" });
const { url, token } = await local.client.request("POST /v1/tokens/{name}", { name: "board", json: { namespace: "board" } });
for (const node of [local, browser.connect({ url, token })]) {
  const stop = new AbortController();
  const { signal } = stop;
  for (const value of ["text", Uint8Array.of(255), { litres: 5 }]) {
    await node.put("board", "key", value, { signal });
    assert.deepEqual(await node.get("board", "key", { signal }), value);
  }
  await assert.rejects(async () => {
    for await (const { kind, value } of node.follow("board", { signal })) {
      if (kind === "ready") await node.write("board", { put: { key: "last" } });
      if (value === "last") stop.abort();
    }
  }, { code: "ABORTED" });

  const texts = [new Doc().getText(), new Doc().getText()];
  const bindings = texts.map((text) => new TextBinding({ node, namespace: "board", key: "doc", text }));
  await Promise.all(bindings.map(({ synced }) => synced));
  texts[0].insert(0, "typed");
  await new Promise((resolve) => texts[1].observe(resolve));
  assert.equal(texts[1].toString(), texts[0].toString());
  for (const binding of bindings) binding.destroy();
}

const response = { as: "json", schema: Type.Object({}) };
assert.ok(defineRoute("GET /v1/own", { summary: "", response, handle: () => jsonReply({}) }));

await (await openNode({ dataDir: "c" })).stop();

const net = await testnet({ nodes: 2 });
await net.client(0).put("default", "key", "value");
await net.converge({ nodes: [0, 1] });
assert.equal(await net.client(1).get("default", "key"), "value");
assert.throws(() => net.check("register"), { code: "NOT_FOUND" });
await net.stop();
`;
