import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { connected } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { write } from "../../../../harness/folder-of-test.ts";

test(
  "a daemon starts without copies that it cannot read, takes none for absent, and opens them later",
  { timeout: 180_000 },
  async () => {
    const group = await namedDaemons(["ann", "bob"]);
    const { attempt, output, run, untilPrints } = group;
    const at = (...parts: string[]): string => join(group.folder, ...parts);
    await run("ann", "namespace create @pay --write all");
    await run("ann", "kv put -n @pay salary 100");
    write(at("plans"), { "plan.md": "first" });
    await run("ann", "folder add", at("plans"));
    await untilPrints("bob", "folder ls", "plans");
    await run("bob", "folder join plans", at("joined"));
    await expect.poll(() => existsSync(at("joined", "plan.md")), soon).toBe(true);
    const announced = async () =>
      JSON.stringify(await group.details("bob", "@pay")).includes('"ready"');
    await expect.poll(announced, soon).toBe(true);

    await group.stop("ann");
    const [one, other] = readdirSync(at("ann", "scopes")).map((id) => at("ann", "scopes", id));
    const blocked = [one!, join(other!, "1", "store")];
    for (const path of blocked) {
      renameSync(path, `${path}.away`);
      writeFileSync(path, "no directory");
    }
    await group.start("ann");
    await connected(group.daemons.get("ann")!, group.daemons.get("bob")!);
    expect(await output("ann", "--json status")).toContain("NAMESPACE_UNREADABLE");
    for (const [line, ...paths] of [
      ["kv get -n @pay salary"],
      ["namespace join @pay"],
      ["namespace purge @pay --force"],
      ["namespace rm @pay --yes"],
      ["folder leave plans --force"],
      ["export"],
      ["backup", at("ann.backup")],
      ["sync --timeout 5s"],
    ]) {
      const { code, out, err } = await attempt("ann", line!, ...paths);
      expect.soft(out + err, line).toMatch(/is not open|cannot be opened/);
      expect.soft(code, line).not.toBe(0);
    }
    await run("ann", "kv put public works");
    await untilPrints("bob", "kv get public", "works");
    expect(await announced(), "ann still counts as a holder").toBe(true);

    for (const path of blocked) {
      rmSync(path);
      renameSync(`${path}.away`, path);
    }
    await untilPrints("ann", "kv get -n @pay salary", /^100/);
    write(at("plans"), { "later.md": "second" });
    await expect.poll(() => existsSync(at("joined", "later.md")), soon).toBe(true);
    expect(await output("ann", "--json status")).not.toContain("NAMESPACE_UNREADABLE");
  },
);
