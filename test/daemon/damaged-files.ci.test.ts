/** A bit flips in a small file of the data directory, and leaves it valid. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { rewriteUnnoticed } from "../../sim/rot/small-file-damage.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { codedError } from "../support/coded-error.ts";
import { nodeOfTest } from "../support/node-of-test.ts";

function change(path: string, from: string | RegExp, to: (found: string) => string): void {
  rewriteUnnoticed(path, (bytes) => bytes.write(bytes.toString().replace(from, to)));
}

const otherDigit = (digit: string): string => (digit === "0" ? "1" : "0");

test("a node does not start with another retention time or key, until the user has saved the file", async () => {
  const { node } = await nodeOfTest();
  const { config, identity, network } = dataDirPaths(node.dataDir);
  await node.run("config set state.historyDays 30");
  await node.stop();
  for (const [path, place, code] of [
    [config, /(?<=^historyDays = )3/m, "BAD_CONFIG"],
    [identity, /(?<= )./, "BAD_IDENTITY"],
    [network, /(?<="secret": ")./, "BAD_DATA_DIR"],
  ] as const) {
    const good = readFileSync(path);
    change(path, place, path === config ? () => "1" : otherDigit);
    const error = await codedError(() => node.start(), code);
    expect([error.message, error.hint]).toEqual([
      expect.stringContaining(`${path}: is damaged`),
      expect.stringContaining("backup"),
    ]);
    writeFileSync(path, good);
    await node.restart();
    await node.stop();
  }
});

test("damaged tokens are named, grant nothing, and are neither overwritten nor backed up", async () => {
  const { node, at } = await nodeOfTest();
  const { tokens, rootKey, bootstrap } = dataDirPaths(node.dataDir);
  await node.run("token create board --namespace app1");
  change(tokens, "app1", () => "app3");
  const damaged = readFileSync(tokens);
  const whileRunning = await node.attempt("status --check --json");
  expect([whileRunning.code, whileRunning.out]).toEqual([
    1,
    expect.stringContaining("tokens.json"),
  ]);
  mkdirSync(at("backups"));
  const backup = await node.attempt("backup --to", at("backups"));
  expect([backup.code, backup.err]).toEqual([1, expect.stringContaining("tokens.json")]);
  change(rootKey, /(?<= )./, otherDigit);
  change(bootstrap, "[]", () => "{]");
  await node.restart();
  expect(await node.run("token ls --json")).not.toContain("app3");
  expect((await node.attempt("token create other --namespace app2")).code).toBe(1);
  expect(readFileSync(tokens)).toEqual(damaged);
  const { out } = await node.attempt("doctor --json");
  for (const name of ["tokens.json", "root.key", "bootstrap.json"])
    expect(out).toContain(`${name} is damaged`);
});

test("doc edit merges from no damaged base, and other files are exchanged", async () => {
  const { node, at } = await nodeOfTest();
  writeFileSync(at("notes"), "pay 30\n");
  await node.run("doc edit notes", at("notes"));
  const [record] = readdirSync(join(node.dataDir, "edits"));
  change(join(node.dataDir, "edits", record!), "pay 30", () => "pay 10");
  const { code, err } = await node.attempt("doc edit notes --json", at("notes"));
  expect([code, err]).toEqual([1, expect.stringContaining(record!)]);
  writeFileSync(at("other"), "other\n");
  await node.run("doc edit other", at("other"));
});
