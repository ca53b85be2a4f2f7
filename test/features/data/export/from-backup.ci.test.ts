import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { recordedReleases } from "../../../../harness/releases/build.ts";
import { expectedIn, unpack } from "../../../releases/fixture.ts";
import { hasPrivateData } from "../../../releases/private-data.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { bySuite } from "../../../../harness/suite.ts";

const fixture = (name: string): string => join(import.meta.dirname, "../../safety/backup", name);

/** Checks that it leaves neither temporary files nor a data directory. */
async function exportBackup(...words: string[]) {
  const folder = temporaryFolder();
  const options = { dataDir: join(folder, "node"), env: { TMPDIR: folder, TEMP: folder } };
  const { code, out, err } = await coterie(["export", "--from-backup", ...words], options);
  expect(readdirSync(folder)).toEqual([]);
  const lines = out.split("\n").slice(1, -2);
  return { code, err, entries: lines.map((line) => JSON.parse(line)) };
}

test.each(bySuite(["4a53f3e"], recordedReleases()))(
  "a backup of %s has what that release read",
  async (release) => {
    const folder = unpack(release, "network");
    const [{ values, roster }] = expectedIn(folder);
    const { code, entries } = await exportBackup(join(folder, "ann.backup"));
    expect(code).toBe(0);
    const of = (type: string, namespace = "default") =>
      entries.filter((entry) => entry.namespace === namespace && entry.type === type);
    const { multi, counter, set, log, document, registers } = values;
    expect(registers.items).toMatchObject(
      of("register").map(({ namespace: _namespace, type: _type, ...rest }) => rest),
    );
    expect(multi.values).toMatchObject(of("multi")[0].values);
    expect(of("counter")).toMatchObject([{ value: counter.value }]);
    expect(set.items).toMatchObject(of("set").map(({ element }) => ({ element })));
    expect(of("log").map(({ value }) => value)).toEqual(
      log.map((item: string) => JSON.parse(item)[2]),
    );
    expect(of("doc")).toMatchObject([{ text: document }]);
    expect(of("register", "roster-old")).toHaveLength(roster?.registers.items.length ?? 0);
    const others = entries.filter(({ namespace }) => !/^(?:default|roster-old)$/.test(namespace));
    const held = hasPrivateData(folder) ? expectedIn(folder, "history.json")[0] : {};
    expect(others.toSorted((a, b) => a.namespace.localeCompare(b.namespace))).toEqual(
      ["@metrics", "@pay"]
        .filter((namespace) => namespace in held)
        .map((namespace) => ({ namespace, type: "register", key: "edited", value: "second" })),
    );
  },
);

test("an encrypted backup needs no passphrase", async () => {
  const outcome = await exportBackup(fixture("encrypted.backup"));
  expect(outcome).toMatchObject({ code: 0, entries: [{ key: "k" }] });
});

test("a private namespace keeps its name", async () => {
  const { entries } = await exportBackup(fixture("private.backup"), "--prefix", "salary");
  expect(entries).toEqual([{ namespace: "@pay", type: "register", key: "salary", value: "100" }]);
  const missing = await exportBackup(fixture("private.backup"), "-n", "@other");
  expect(missing).toMatchObject({ code: 2, err: expect.stringContaining("namespaces: @pay") });
});

test("a truncated backup gives no file, and no backup is overwritten", async () => {
  const folder = temporaryFolder();
  const file = join(folder, "node.backup");
  copyFileSync(fixture("private.backup"), file);
  expect(await exportBackup(file, file)).toMatchObject({ code: 2 });
  writeFileSync(file, readFileSync(file).subarray(0, -100));
  const outcome = await exportBackup(file, join(folder, "out.jsonl"));
  expect(outcome).toMatchObject({ code: 1, err: expect.stringContaining("truncated") });
  expect(readdirSync(folder)).toEqual(["node.backup"]);
});
