import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { waitForConvergence } from "../../../../testnet/judge/checkers/convergence.ts";
import type { LiveNode } from "../../../../testnet/lab/processes/nodes.ts";
import { patient, startTestnet } from "../../../support/testnet.ts";
import { Model } from "./acknowledged-writes.ts";

const namespace = "default";
const putsPerSide = 200;

async function exportOf({ client }: LiveNode): Promise<string> {
  return (await buffer(client.streamBytes("GET /v1/export/{ns}", { ns: namespace }))).toString();
}

/** What `kv export` says, as a map. */
function contentOf(ndjson: string): Map<string, unknown> {
  const lines = ndjson.trimEnd().split("\n");
  return new Map(
    lines.map((line) => {
      const { key, value } = JSON.parse(line) as { key: string; value: unknown };
      return [key, value];
    }),
  );
}

async function countOf(client: Client, prefix: string): Promise<number> {
  return (
    await client.request("GET /v1/kv/{ns}", { ns: namespace, query: { prefix, limit: 10_000 } })
  ).items.length;
}

test(
  "both sides of a cut go on, and after heal every node has every acknowledged write",
  patient,
  async () => {
    const testnet = await startTestnet(6);
    const nodes = testnet.live();
    const sides = [nodes.slice(0, 3), nodes.slice(3)];
    const model = new Model(namespace);
    const before = ["updated over a delete", "deleted over an update", "deleted on one side"];
    for (const key of before) await model.put(nodes[0]!, key, "before");
    await testnet.json("converge");

    await testnet.json("partition", "0-2", "3-5");
    await Promise.all(
      sides.flatMap((side, at) =>
        side.map(async (node, own) => {
          for (let index = own; index < putsPerSide; index += side.length) {
            await model.put(node, `side-${at}/${index}`, `by ${node.node.name}`);
          }
        }),
      ),
    );
    const [left, right] = [nodes[1]!, nodes[4]!];
    await model.remove(left, "updated over a delete");
    await model.put(right, "updated over a delete", "after");
    await model.put(left, "deleted over an update", "after");
    await model.remove(right, "deleted over an update");
    await model.remove(right, "deleted on one side");

    for (const [at, side] of sides.entries()) {
      expect(await waitForConvergence(side, { timeoutMs: 10_000 })).toMatchObject({ equal: true });
      for (const { client } of side) {
        expect(await countOf(client, `side-${at}/`)).toBe(putsPerSide);
        expect(await countOf(client, `side-${1 - at}/`)).toBe(0);
      }
    }
    const cut = await testnet.run("converge", "--timeout", "200ms");
    expect(cut).toMatchObject({ code: 4, out: "" });
    expect(cut.err).toMatch(/no agreement .*: nodes 0-2 have "\w+", nodes 3-5 have nothing/);

    await testnet.json("kill", "5");
    await testnet.json("start", "5");
    const returned = testnet.live();
    const { blockedPeers } = await returned[5]!.client.request("GET /v1/faults");
    expect(new Set(blockedPeers)).toEqual(new Set(sides[0]!.map(({ node }) => node.peerId)));

    await testnet.json("heal");
    await testnet.json("converge", "--timeout", "20s");
    const exports = await Promise.all(returned.map(exportOf));
    for (const [at, text] of exports.entries()) expect(text, `node ${at}`).toBe(exports[0]);
    expect(contentOf(exports[0]!)).toEqual(model.content());
    expect(model.content().size).toBe(2 * putsPerSide + 1);
  },
);
