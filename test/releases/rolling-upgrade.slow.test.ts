import { expect, test, type TestContext } from "vitest";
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

/** Resolves with two laptops on a release that have written all types, and what both export. */
async function filledPair(context: TestContext, build: string) {
  const pair = await foundGroup(context, ["ann", "bob"], { firstPort: 17_871, build });
  await createNamespace("@p", "--write all", ...pair);
  for (const laptop of pair) for (const ns of ["default", "@p"]) await writeAllTypes(laptop, ns);
  const exported = await sharedExport(pair);
  expect(JSON.parse(exported.at(-1)!)).toMatchObject({ entries: 28 });
  return { pair, exported };
}

async function sharedExport(pair: readonly Laptop[]): Promise<string[]> {
  await inSync(...pair);
  await untilCopiesEqual("@p", ...pair);
  const [first, second] = await Promise.all(pair.map(exportOf));
  expect(second).toEqual(first);
  return first!;
}

async function restartOn(laptop: Laptop, build: string): Promise<void> {
  await laptop.stop();
  laptop.build = build;
  await laptop.start(0);
}

test.for(["db03673", "65b09879", "8e77fefe"])(
  "a pair that is upgraded from %s one at a time exports the same at each step",
  async (release, context) => {
    const { pair, exported } = await filledPair(context, buildRelease(release));
    for (const laptop of pair) {
      await restartOn(laptop, root);
      expect(await sharedExport(pair)).toEqual(exported);
    }
  },
);

test("a pair that is upgraded from 0.8.0, rolled back and upgraded again keeps what each version wrote", async (context) => {
  const previous = buildRelease("fb7b96ea");
  const { pair } = await filledPair(context, previous);
  for (const build of [root, previous, root]) {
    for (const laptop of pair) {
      const before = await sharedExport(pair);
      if (build === previous) {
        const { code, err } = await coterie(["downgrade", "0.8.0"], laptop);
        expect(code, err).toBe(0);
      }
      await restartOn(laptop, build);
      const status = await coterie(["status"], laptop);
      expect(status.out.includes("coterie 0.8.0")).toBe(build === previous);
      expect(await sharedExport(pair)).toEqual(before);
      for (const ns of ["default", "@p"]) await writeAllTypes(laptop, ns);
      expect(await sharedExport(pair)).not.toEqual(before);
    }
  }
});
