/** A backup has the registers of the node's voters, for `council recover`. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { councilLimits } from "../../../../src/features/data/council/limits.ts";
import {
  restoreVoterFile,
  voterFiles,
} from "../../../../src/features/safety/backup/voter-files.ts";
import { metaKey } from "../../../../src/state/storage/tables.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";

test("a council whose only voter was lost is recovered from its backup", async () => {
  const { daemons, folder, output, run, start, stop } = await namedDaemons(["ann"]);
  const [ann, file] = [join(folder, "ann"), join(folder, "node.backup")];
  await run("ann", "council create main --voters ann");
  // Together these exceed a record of a backup, and they grow most when they are escaped.
  const value = "\u0001".repeat(councilLimits.valueBytesMax);
  const keys = Array.from({ length: 24 }, (_, at) => `large${at}`);
  const route = "/v1/councils/{council}/registers/{key}";
  for (const key of keys)
    await daemons
      .get("ann")!
      .client.request(`PUT ${route}`, { council: "main", key, json: { value } });
  await run("ann", "cas put deployed v1");
  const fence = async (name: string): Promise<number> =>
    (JSON.parse(await run("ann", `--json lease acquire ${name}`)) as { fence: number }).fence;
  const backUpAndRestore = async (): Promise<void> => {
    expect(await output("ann", "backup", file)).not.toContain("council");
    await run("ann", "backup --verify", file);
    await stop("ann");
    rmSync(ann, { recursive: true });
    await run("ann", "restore", file);
    await start("ann");
  };
  const before = await fence("first");
  await backUpAndRestore();
  // A restored voter keeps its registers in its own backups.
  await backUpAndRestore();
  expect(readdirSync(ann).join()).not.toContain("council");

  const attempt = (line: string) => runPiped(line.split(" "), ann);
  expect(await attempt("cas put deployed v2")).toMatchObject({ code: 7 });
  const recover = "council recover main --voters ann";
  expect(await attempt("council create main --voters ann --replace")).toMatchObject({
    code: 1,
    err: expect.stringContaining(`26 registers and leases`),
  });
  expect(await output("ann", "sync")).toContain(recover);
  expect(await attempt(recover)).toMatchObject({
    code: 2,
    err: expect.stringMatching(/keeping 26 registers[^]*add --yes/),
  });
  expect(await attempt("cas get deployed")).toMatchObject({ code: 7 });
  await run("ann", `${recover} --yes`);
  expect(await run("ann", "cas get deployed")).toBe("v1\n");
  for (const key of keys)
    expect(JSON.parse(await run("ann", `--json cas get ${key}`))).toMatchObject({ value });
  expect(await fence("second")).toBeGreaterThan(before);
});

const [council, voter] = ["c".repeat(32), "d".repeat(32)];

test("a voter is restored without its vote", () => {
  const [from, to] = [memoryStore(), memoryStore()];
  const key = metaKey(`council/${council}/voter`);
  from.transaction((tx) => tx.put(key, encodeUtf8(`${voter} 0123 4567`)));
  for (const { text } of voterFiles(from)) restoreVoterFile(to, text);
  expect(Buffer.from(to.get(key)!).toString()).toBe(`${voter} retired`);
});

test.each(["[", '{"version":2,"rows":[]}', `{"version":1,"rows":[["${council}/other",""]]}`])(
  "the registers %s are refused",
  (text) => expect(() => restoreVoterFile(memoryStore(), text)).toThrow("cannot be read"),
);

test("a council of which no register is left can start over", async () => {
  const { run, stop, untilPrints } = await namedDaemons(["ann", "bob"]);
  await run("ann", "council create main --voters bob");
  await run("ann", "cas put deployed v1");
  await stop("bob");
  await untilPrints("ann", "members", /bob.*offline/);
  await run("ann", "council create main --voters ann --replace");
  expect(await run("ann", "cas ls")).toBe("");
});
