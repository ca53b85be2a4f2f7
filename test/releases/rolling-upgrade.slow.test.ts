import { expect, test } from "vitest";
import { coterie } from "../support/coterie-command.ts";
import { root } from "../support/daemon-process.ts";
import { foundGroup, inSync, type Laptop } from "../support/laptops.ts";
import { createNamespace, untilCopiesEqual } from "../support/private-copies.ts";
import { buildRelease } from "./build.ts";

/** Omits the header, which names the node and the time. */
async function exportOf(laptop: Laptop): Promise<string[]> {
  const { code, out, err } = await coterie(["export"], laptop);
  expect(code, err).toBe(0);
  return out.trimEnd().split("\n").slice(1);
}

async function writeAllTypes({ daemon: { client, info } }: Laptop, ns: string): Promise<void> {
  const value = { kind: "text", bytes: Buffer.from(info.name) } as const;
  await client.kvWrite(
    ns,
    [info.name, "gone"].map((key) => ({ key, value: 1 })),
  );
  await client.kvDelete(ns, "gone");
  await client.multiPut(ns, info.name, value);
  await client.counterAdd(ns, info.name, 5);
  await client.setChange(ns, info.name, { add: ["fig"] });
  await client.logAppend(ns, info.name, value);
  await client.docEdit(ns, info.name, [[0, 0, "text"]]);
  await coterie(["record", "set", info.name, "title=paint", "-n", ns], info);
}

test.for(["db03673", "65b09879", "8e77fefe"])(
  "a pair that is upgraded from %s one at a time exports the same at each step",
  async (release, context) => {
    const pair = await foundGroup(context, ["ann", "bob"], {
      firstPort: 17_871,
      build: buildRelease(release),
    });
    await createNamespace("@p", "--write all", ...pair);
    for (const laptop of pair) for (const ns of ["default", "@p"]) await writeAllTypes(laptop, ns);
    const exports = async (): Promise<string[][]> => {
      await inSync(...pair);
      await untilCopiesEqual("@p", ...pair);
      return Promise.all(pair.map(exportOf));
    };
    const [before, other] = await exports();
    expect(JSON.parse(before!.at(-1)!)).toMatchObject({ entries: 28 });
    expect(other).toEqual(before);
    for (const laptop of pair) {
      await laptop.stop();
      laptop.build = root;
      await laptop.start(0);
      expect(await exports()).toEqual([before, before]);
    }
  },
);
