/** `namespace undo` on real daemons. The users run only the commands that they are shown. */
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { advice } from "./advice.ts";

type Group = Awaited<ReturnType<typeof namedDaemons>>;

const writes = [
  "kv put -n @pay salary 100",
  "record set -n @pay person name=ann",
  "counter add -n @pay visits 10",
  "set add -n @pay tags a b",
  "log append -n @pay events one",
  "log append -n @pay events one",
];
const reads = [
  "kv get -n @pay salary",
  "record get -n @pay person",
  "counter get -n @pay visits",
  "set ls -n @pay tags",
  "log tail -n @pay events",
  "doc get -n @pay notes",
];

async function runAll({ run }: Group, member: string, lines: readonly string[]): Promise<string[]> {
  const printed = [];
  for (const line of lines) printed.push(await run(member, line));
  // A restored value has a new time and author.
  return printed.map((text) => text.replaceAll(/\t?\d{4}-\S+Z\t|\t?12D3\w+/g, ""));
}

async function addToDocument({ folder, run }: Group, member: string, line: string): Promise<void> {
  const file = join(folder, `${member}.txt`);
  appendFileSync(file, "");
  await run(member, "doc edit -n @pay notes", file);
  appendFileSync(file, `${line}\n`);
  await run(member, "doc edit -n @pay notes", file);
}

/** Both members have a copy of `@pay`, with a key of each type. Returns what reading them prints. */
async function fill(group: Group, flags = ""): Promise<string[]> {
  await group.run("ann", `namespace create @pay --write bob${flags}`);
  await group.untilPrints("bob", "namespace join @pay", /here +ready/);
  await runAll(group, "ann", writes);
  await addToDocument(group, "ann", "hello");
  await group.run("ann", "sync");
  return runAll(group, "ann", reads);
}

test.for(["", " --copies 2"])("a removed namespace%s comes back with all types", async (flags) => {
  const group = await namedDaemons(["ann", "bob"]);
  const { folder, run, output, untilPrints, start, stop, details } = group;
  const before = await fill(group, `${flags} --quota 1GiB`);
  const { id } = await details("ann", "@pay");
  const removal = await output("ann", "namespace rm @pay --yes");
  expect(removal).toContain("keeps its copy for 7 days");
  await untilPrints("bob", "namespace ls --removed", /@pay\.\w+\.old-1\tann\t\d+\t20/);

  await stop("ann");
  await stop("bob");
  await start("ann");
  const copy = `@pay.${id.slice(0, 8)}.old-1`;
  expect(await run("ann", "--json usage")).toContain(copy);
  for (const line of ["--json status", "export", "--json sync --timeout 1s"])
    expect(await output("ann", line)).not.toMatch(/@pay|NAMESPACE_/);
  const backup = join(folder, "backup");
  await run("ann", "backup", backup);
  expect(await output("ann", "export --from-backup", backup)).not.toContain("salary");
  expect(advice(await output("ann", reads[0]!), "namespace undo")).toContain(id.slice(0, 8));

  expect(await output("ann", "namespace undo @pay.old-2")).toContain("there is no copy");
  expect(await output("ann", "namespace undo @other")).toContain("no namespace @other was removed");
  const restored = await output("ann", advice(removal, "namespace undo"));
  expect(await runAll(group, "ann", reads)).toEqual(before);
  expect(await details("ann", "@pay")).toMatchObject({
    writers: ["ann"],
    readers: [],
    quotaBytes: 2 ** 30,
    placement: flags ? { copies: 2 } : null,
  });
  await start("bob", await joining(group.daemons.get("ann")!));
  await run("ann", advice(restored, "namespace allow"));
  await untilPrints("bob", "namespace join @pay", /here +ready/);
  expect(await runAll(group, "bob", reads)).toEqual(before);
  for (const member of ["ann", "bob"])
    expect(await run(member, "namespace undo @pay")).toMatch(/^0 entries restored/);

  await run("ann", `namespace purge ${copy} --force`);
  expect(existsSync(join(folder, "ann", "scopes", id))).toBe(false);
  expect(await output("ann", "namespace undo @pay")).toContain("run this on a former holder: bob");
});

test.for(["", " --copies 2"])(
  "a second holder%s adds what only it had, and reverts nothing unasked",
  async (flags) => {
    const group = await namedDaemons(["ann", "bob"]);
    const { daemons, run, output, untilPrints, start, stop } = group;
    await fill(group, flags);
    await runAll(group, "ann", ["kv put -n @pay gone v", "log append -n @pay ended x", "sync"]);
    await stop("ann");
    await runAll(group, "bob", [
      "kv put -n @pay bonus 5",
      "record set -n @pay person city=rome",
      "counter add -n @pay visits 7",
      "set add -n @pay tags c",
      "log append -n @pay events two",
    ]);
    await addToDocument(group, "bob", "world");
    const bobs = await runAll(group, "bob", reads);
    await stop("bob");
    await start("ann");
    await run("ann", "namespace rm @pay --yes");
    const restored = await output("ann", "namespace undo @pay");
    await runAll(group, "ann", [
      advice(restored, "namespace allow"),
      "kv put -n @pay salary 200",
      "kv del -n @pay gone",
      "log del -n @pay ended",
      "set rm -n @pay tags a",
    ]);
    await start("bob", await joining(daemons.get("ann")!));
    await untilPrints("bob", "--json status", "may not have seen");
    const undo = advice(await output("bob", "--json status"), "namespace undo");
    if (!flags) await run("bob", advice(await output("bob", undo), "namespace join"));
    await untilPrints("bob", "namespace show @pay", /here +ready/);

    const partial = await output("bob", undo);
    expect(partial).toMatch(/doc notes \(the manager.*register salary\n/s);
    const replace = advice(partial, "namespace undo");
    expect(replace).toBe(`${undo} --replace notes`);
    expect(await run("bob", reads[2]!)).toBe("17\n");
    expect(await output("bob", "--json status")).toContain("NAMESPACE_REMOVED");
    expect(await output("bob", `${undo} --replace vists`)).toContain('has no key "vists"');
    await run("bob", replace);
    await run("bob", "sync");
    expect(await output("bob", "--json status")).not.toContain("NAMESPACE_REMOVED");
    expect(await runAll(group, "ann", reads)).toEqual(bobs.with(0, "200\n").with(3, "b\nc\n"));
    expect(await run("ann", "kv ls -n @pay")).toMatch(/^bonus\b.*\nsalary\b.*\n$/);
    expect(await run("ann", "log ls -n @pay")).not.toContain("ended");
  },
);

test("a manager without a copy has seen nothing, and no new reader gets the data unasked", async () => {
  const group = await namedDaemons(["ann", "bob", "eve"]);
  const { run, output, untilPrints } = group;
  await run("bob", "namespace create @pay --write all");
  await run("bob", "namespace deny @pay eve --yes");
  await runAll(group, "bob", writes);
  await addToDocument(group, "bob", "hello");
  const before = await runAll(group, "bob", reads);
  await untilPrints("ann", "namespace show @pay", /eve: none.*copies +bob/s);
  expect(await output("ann", "namespace rm @pay --yes")).toContain("has no copy to count");
  expect(await output("ann", "namespace undo @pay")).toContain("former holder: bob");
  await untilPrints("bob", "--json status", "may not have seen");
  const undo = advice(await output("bob", "--json status"), "namespace undo");

  await untilPrints("eve", "namespace show @pay", "was removed");
  await run("eve", "namespace create @pay --write all");
  await untilPrints("bob", "namespace show @pay", /copies +eve/);
  await run("bob", advice(await output("bob", undo), "namespace join"));
  const refusal = await output("bob", `--json ${undo}`);
  expect(refusal).toContain("no access to the removed one: eve");
  expect(await run("bob", "kv ls -n @pay")).toBe("");
  await run("bob", advice(refusal, "namespace undo"));
  expect(await runAll(group, "bob", reads)).toEqual(before);
  expect(await output("bob", "--json status")).not.toContain("NAMESPACE_REMOVED");
});

test("a holder on the last release restores, and so does a node that downgrades with a retained copy", async () => {
  const builds: Record<string, string> = { bob: buildRelease(lastRelease) };
  const group = await namedDaemons(["ann", "bob"], builds);
  const { run, untilPrints, start, stop } = group;
  const before = await fill(group);
  await run("ann", "namespace rm @pay --yes");
  await untilPrints("bob", "namespace ls --removed", "@pay");
  await Promise.all([stop("ann"), stop("bob")]);
  builds["ann"] = builds["bob"]!;
  for (const member of ["ann", "bob"]) {
    await start(member);
    await run(member, "namespace undo @pay");
    expect(await runAll(group, member, reads)).toEqual(before);
    await stop(member);
  }
});
