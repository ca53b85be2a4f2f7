import { expect, test, type TestContext } from "vitest";
import { valueBody } from "../../src/api/client/client.ts";
import { oldestRelease } from "../../src/core/versions.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { root } from "../../harness/daemon-process.ts";
import { foundGroup, inSync, type Laptop } from "../support/laptops.ts";
import { createNamespace, untilCopiesEqual } from "../support/private-copies.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";

/** Omits the header, which names the node and the time. */
async function exportOf(laptop: Laptop): Promise<string[]> {
  const { code, out, err } = await coterie(["export"], laptop);
  expect(code, err).toBe(0);
  return out.trimEnd().split("\n").slice(1);
}

async function writeAllTypes({ daemon: { client, info } }: Laptop, ns: string): Promise<void> {
  const value = { kind: "text", bytes: Buffer.from(info.name) } as const;
  await client.request("POST /v1/kv/{ns}", {
    ns,
    json: { ops: [info.name, "gone"].map((key) => ({ key, value: 1 })) },
  });
  await client.request("DELETE /v1/kv/{ns}/{key}", { ns, key: "gone" });
  await client.request("PUT /v1/multi/{ns}/{key}", { ns, key: info.name, ...valueBody(value) });
  await client.request("POST /v1/counter/{ns}/{key}", { ns, key: info.name, json: { by: "5" } });
  await client.request("POST /v1/set/{ns}/{key}", { ns, key: info.name, json: { add: ["fig"] } });
  await client.request("POST /v1/log/{ns}/{key}", { ns, key: info.name, ...valueBody(value) });
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns,
    key: info.name,
    json: { edits: [[0, 0, "text"]] },
  });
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

test("a pair that is upgraded from the last release, rolled back and upgraded again keeps what each version wrote", async (context) => {
  const previous = buildRelease(lastRelease);
  const { pair } = await filledPair(context, previous);
  for (const build of [root, previous, root]) {
    for (const laptop of pair) {
      const before = await sharedExport(pair);
      if (build === previous) {
        const { code, err } = await coterie(["downgrade", oldestRelease], laptop);
        expect(code, err).toBe(0);
      }
      await restartOn(laptop, build);
      const status = await coterie(["status"], laptop);
      expect(status.out.includes(`coterie ${oldestRelease}`)).toBe(build === previous);
      expect(await sharedExport(pair)).toEqual(before);
      for (const ns of ["default", "@p"]) await writeAllTypes(laptop, ns);
      expect(await sharedExport(pair)).not.toEqual(before);
    }
  }
});
