import { expect, test } from "vitest";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";
import { withFixedData } from "../../../../testnet/judge/model/fixed-load.ts";
import type { Cells, Space } from "../../../../testnet/judge/model/load.ts";
import type { LiveNode, LiveTestnet } from "../../../../testnet/lab/processes/nodes.ts";

test("fixed data stays small, and its check finds what is lost or was never written", async () => {
  const values = new Map<string, string>();
  const cells: Cells = {
    type: "register",
    write: async (_live, name, value) => (value ? values.set(name, value) : values.delete(name)),
    read: async () => values,
  };
  const live = { node: { index: 0 } } as LiveNode;
  const load = withFixedData({ kind: "public", cells } as Space).begin({
    prefix: "",
    random: seededRandom(1),
  });
  const pace = { count: 500, forMs: 0, signal: new AbortController().signal };
  await load.writeMany({ find: (_index) => live } as LiveTestnet, 0, pace);
  expect(load).toMatchObject({ acknowledged: 500, subjects: 16 });
  expect((await load.view(live)).findings).toEqual([]);

  values.set([...values.keys()][0]!, "write 1").set("other", "write 2");
  expect((await load.view(live)).findings.map(({ kind }) => kind)).toEqual(["lost", "wrong"]);
});
