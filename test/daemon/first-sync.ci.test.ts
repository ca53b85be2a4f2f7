/** A new member never answers with a part of the network's state. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../harness/cli-terminal.ts";
import { namedDaemons } from "../support/named-daemons.ts";

async function networkWith(count: number, value: string) {
  const net = await namedDaemons(["ann"]);
  const lines = Array.from({ length: count }, (_, at) => JSON.stringify({ key: `k${at}`, value }));
  const file = join(net.folder, "keys.jsonl");
  writeFileSync(file, `${lines.join("\n")}\n`);
  await net.run("ann", "kv import", file);
  const joining = async (host: string, name: string): Promise<string[]> => {
    const { ticket } = JSON.parse(
      await net.run(host, host === "ann" ? "--json invite --admin" : "--json invite"),
    );
    return ["--name", name, "--join", ticket];
  };
  const attempt = (name: string, line: string) => runPiped(line.split(" "), join(net.folder, name));
  return { ...net, joining, attempt };
}

const keysIn = (text: string): number => text.match(/"key":/g)?.length ?? 0;

test("a new member's first export has every key, and it then reads offline", async () => {
  const net = await networkWith(30_001, "v");
  await net.start("bob", await net.joining("ann", "bob"));
  const file = join(net.folder, "all.jsonl");
  const [value] = await Promise.all([net.run("bob", "kv get k0"), net.run("bob", "export", file)]);
  expect([value.trim(), keysIn(readFileSync(file, "utf8"))]).toEqual(["v", 30_001]);
  await net.stop("ann");
  await net.stop("bob");
  await net.start("bob");
  expect(await net.run("bob", "kv get k30000")).toContain("v");
}, 180_000);

test("a member with a part of the state refuses to answer, even if another newcomer agrees with it", async () => {
  const net = await networkWith(400, "v".repeat(30_000));
  mkdirSync(join(net.folder, "bob"), { mode: 0o700 });
  const settings = join(net.folder, "bob", "config.toml");
  writeFileSync(settings, '[state]\nquota = "4MiB"\n');
  await net.start("bob", await net.joining("ann", "bob"));
  await net.untilPrints("bob", "status", "first sync: the network's state exceeds its quota");
  await net.stop("ann");
  await net.run("bob", "config set state.quota 1GiB");
  await net.stop("bob");
  await net.start("bob");

  const reads = ["kv get k0", "kv ls", "export", "kv export", "counter add c 1", "share ls"];
  for (const refused of await Promise.all(reads.map((line) => net.attempt("bob", line)))) {
    expect(refused).toMatchObject({ code: 1, out: "" });
    expect(refused.err).toContain("first sync: no member is reachable");
  }
  await net.run("bob", "kv put mine 1");
  const backup = join(net.folder, "part.backup");
  await net.run("bob", "backup", backup);
  expect(keysIn(await net.run("bob", "export --from-backup", backup))).toBeGreaterThan(1);

  await net.start("cem", await net.joining("bob", "cem"));
  await net.untilPrints("cem", "status", "has not finished its first sync");
  await net.run("bob", "sync --with cem");
  for (const name of ["bob", "cem"])
    expect(await net.output(name, "status")).toContain("has not finished its first sync");

  await net.start("ann");
  await net.untilPrints("cem", "kv get mine", "1");
  expect(keysIn(await net.run("cem", "export"))).toBe(401);
}, 240_000);
