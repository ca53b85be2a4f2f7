/** Removed namespaces wait out their days of history without an open store. Under libfaketime. */
import { globSync, readdirSync, readlinkSync } from "node:fs";
import { expect, test } from "vitest";
import type { RemovedCopy } from "../../../../src/features/data/namespaces/schema.ts";
import { ifPresent } from "../../../../src/host/files.ts";
import { scopeLimits } from "../../../../src/private-namespaces/limits.ts";
import { foundGroup, switchOff, switchOn } from "../../../support/laptops.ts";
import { soon } from "../../../support/named-daemons.ts";

const { retainedOpenMax } = scopeLimits;

test("only the last used are open, and the others are listed, read, restored, purged and expire", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], { firstPort: 17_751 });
  const openCount = async (): Promise<number> => {
    const { pid } = (await ann.daemon.client.request("GET /v1/status")).process;
    const files = globSync(`/proc/${pid}/fd/*`).map((fd) => ifPresent(() => readlinkSync(fd), ""));
    return new Set(files.flatMap((file) => /\/scopes\/([0-9a-f]{64})/.exec(file)?.[1] ?? [])).size;
  };
  const removed = async (): Promise<RemovedCopy[]> =>
    ((await ann.daemon.client.request("GET /v1/namespaces")).removed ?? []).toSorted((a, b) =>
      a.name.localeCompare(b.name),
    );
  const count = 2 * retainedOpenMax + 1;
  for (let at = 0; at < count; at++) {
    await ann.run(`namespace create @p${at}`);
    await ann.run(`kv put -n @p${at} key value-${at}`);
    await ann.run(`namespace rm @p${at} --yes`);
  }
  await expect.poll(openCount, soon).toBe(retainedOpenMax);
  const listed = await removed();
  expect(listed.map(({ values }) => values)).toEqual(Array(count).fill(1));

  await ann.stop();
  await ann.start(0);
  expect(await removed()).toEqual(listed);
  const usage = JSON.stringify(await ann.run("usage"));
  expect(listed.filter(({ name }) => !usage.includes(name))).toEqual([]);
  expect(await openCount()).toBe(retainedOpenMax);

  const nameOf = (at: number): string => listed[at]!.name;
  expect((await ann.attempt(`kv get -n ${nameOf(0)} key`)).out).toBe("value-0\n");
  await expect.poll(openCount, soon).toBe(retainedOpenMax);
  await ann.run("namespace undo @p1");
  expect((await ann.attempt("kv get -n @p1 key")).out).toBe("value-1\n");
  await ann.run(`namespace purge ${nameOf(2)} --force`);
  expect(await removed()).toHaveLength(count - 1);

  await switchOff(ann, bob);
  await switchOn(8, ann, bob);
  await expect.poll(removed, soon).toEqual([]);
  const stores = () => readdirSync(`${ann.dataDir}/scopes`).filter((name) => name !== "purged");
  await expect.poll(stores, soon).toHaveLength(1);
});
