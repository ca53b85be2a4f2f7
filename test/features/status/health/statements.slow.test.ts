/** What nodes say about copies and about themselves after a member was stopped, denied, removed or filled up. */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { copyLines } from "../../../../src/features/status/health/copies-text.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup } from "../../files/keepers/group.ts";

const long = { timeout: 180_000 };

type Group = Awaited<ReturnType<typeof namedDaemons>>;

const healthOf = ({ daemons }: Group, name: string) =>
  daemons.get(name)!.client.request("GET /v1/health");

const linesOf = async (group: Group, name: string): Promise<string> =>
  copyLines((await healthOf(group, name)).copies).join("\n");

const filesOf = (count: number, prefix: string): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, `text ${at}`]));

test(
  "a removed machine refuses what no member would get, until it is readmitted",
  long,
  async () => {
    const group = await namedDaemons(["ann", "bob"]);
    const { folder, output, run, untilPrints } = group;
    write(`${folder}/notes`, { plan: "text" });
    await run("bob", "kv put kept 1");
    await run("bob", "sync");
    await run("ann", "members remove bob --yes");
    await untilPrints("bob", "status", "was removed");
    for (const [line, ...paths] of [
      ["kv put lost 1"],
      ["kv del kept"],
      ["counter add lost 1"],
      ["event publish lost 1"],
      ["namespace create @lost"],
      ["folder add", `${folder}/notes`],
      ["share add", `${folder}/notes`],
    ] as const) {
      expect(await output("bob", line, ...paths), line).toMatch(
        /was removed from the network, so it cannot[^]*readmit/,
      );
    }
    expect(await run("bob", "kv get kept")).toMatch(/^1/);
    expect(await linesOf(group, "bob")).toBe("");

    await run("ann", "members readmit bob");
    await expect.poll(() => output("bob", "kv put back 2"), soon).not.toContain("removed");
    await untilPrints("ann", "kv get back", /^2/);
  },
);

test("a denied member is told only of its own unsent changes", long, async () => {
  const group = await namedDaemons(["ann", "bob", "eve"]);
  const { folder, run, start, stop, untilPrints } = group;
  const at = (name: string): string => `${folder}/${name}-notes`;
  write(at("ann"), filesOf(7, "old"));
  await run("ann", "folder add --name notes --read eve --write bob", at("ann"));
  await run("ann", "namespace create @pay --read eve --write bob");
  for (const key of ["a", "b", "c"]) await run("ann", `kv put -n @pay ${key} 1`);
  for (const name of ["bob", "eve"]) {
    await untilPrints(name, "namespace ls", /notes[^]*pay/);
    await run(name, "namespace join @pay");
    await run(name, "folder join notes", at(name));
    await expect.poll(() => treeOf(at(name)), soon).toEqual(treeOf(at("ann")));
  }

  await stop("bob");
  for (const ns of ["@pay", "@notes"])
    for (const name of ["bob", "eve"]) await run("ann", `namespace deny ${ns} ${name} --yes`);
  await untilPrints("eve", "status", /lost access to @pay/);
  expect(await linesOf(group, "eve")).not.toMatch(/@pay|\d+ (?:files?|changes?).* of folder/);

  await Promise.all([stop("ann"), stop("eve")]);
  await start("bob");
  await run("bob", "kv put -n @pay unsent 1");
  write(at("bob"), filesOf(2, "new"));
  await untilPrints("bob", "folder status notes", "9 files");
  await start("ann");
  await untilPrints("bob", "status", /lost access to @pay/);
  expect(await linesOf(group, "bob")).toContain("1 change of @pay.old-1");
  await expect.poll(() => linesOf(group, "bob"), soon).toContain("2 files (12 B) of folder notes");
});

test(
  "a stopped member lacks what was written since, although there is a keeper",
  long,
  async () => {
    const group = await keeperGroup(["ann", "bob"]);
    const { notesOf, run, stop, untilPrints } = group;
    write(notesOf("ann"), filesOf(5, "old"));
    await run("ann", "folder add --name notes", notesOf("ann"));
    await run("ann", "keeper add notes vps");
    await untilPrints("bob", "status", "To join the folder notes");
    await run("bob", "folder join notes", notesOf("bob"));
    await run("ann", "sync --with bob");
    await stop("bob");
    await untilPrints("ann", "members", /bob.*offline/);

    write(notesOf("ann"), filesOf(3, "new"));
    await run("ann", "sync --with vps");
    expect(await linesOf(group, "ann")).toBe("bob lacks 3 files (18 B) of folder notes");

    // From now on, bob could fetch them unnoticed.
    await stop("vps");
    await expect.poll(() => linesOf(group, "ann"), soon).not.toContain("bob lacks");
  },
);

test(
  "a keeper is unhealthy while a file does not fit, even if it has room for others",
  long,
  async () => {
    const group = await keeperGroup(["ann"]);
    const { notesOf, run } = group;
    const setQuota = async (size: string): Promise<void> => {
      await run("vps", `config set keeper.quota ${size}`);
      await run("vps", "config reload");
    };
    const untilKeeperIs = (health: object) =>
      expect.poll(() => healthOf(group, "vps"), soon).toMatchObject(health);
    const full = { healthy: false, problems: [{ code: "SEALED_QUOTA_FULL" }] };
    await setQuota("4MiB");
    write(notesOf("ann"), { small: "text" });
    await run("ann", "folder add --name notes", notesOf("ann"));
    await run("ann", "keeper add notes vps");
    await run("ann", "sync");
    await untilKeeperIs({ healthy: true });

    write(notesOf("ann"), { large: randomBytes(6 * 2 ** 20) });
    await untilKeeperIs(full);
    write(notesOf("ann"), { large: "shortened" });
    await untilKeeperIs({ healthy: true });

    write(notesOf("ann"), { large: randomBytes(6 * 2 ** 20) });
    await untilKeeperIs(full);
    await setQuota("1GiB");
    await run("ann", "sync");
    expect(await healthOf(group, "vps")).toMatchObject({ healthy: true, problems: [] });
  },
);
