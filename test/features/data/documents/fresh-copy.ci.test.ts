/** Text that was deleted from a document does not reach a member that gets access later, with real daemons. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";

const secret = "hunter2-4f9c";
const kept = "user-7be1";

async function network(names: string[], builds = {}) {
  const daemons = await namedDaemons(names, builds);
  const { folder, run, output } = daemons;
  const fileOf = (name: string, ns: string): string => join(folder, `${name}-${ns}.md`);
  const save = (name: string, ns: string, text: string) => {
    writeFileSync(fileOf(name, ns), text);
    return run(name, `doc edit -n ${ns} notes`, fileOf(name, ns));
  };
  /** Ann creates the document from a file with the password, and removes that. */
  const plant = async (ns: string): Promise<void> => {
    await save("ann", ns, `${kept}\n${secret}\nlast\n`);
    await save("ann", ns, `${kept}\nlast\n`);
  };
  /** Returns what a member's commands and routes show of the document. */
  const shownTo = async (name: string, ns: string): Promise<string> => {
    const lines = ["doc get", "doc export", "doc history", "--json explain", "explain"];
    const { client } = daemons.daemons.get(name)!;
    const state = await client.request("GET /v1/doc/{ns}/{key}/state", { ns, key: "notes" });
    const texts = [Buffer.from(state.updateBase64, "base64").toString()];
    for (const line of lines) texts.push(await output(name, `${line} -n ${ns} notes`));
    return [...texts, await run(name, `export - -n ${ns}`)].join("\n");
  };
  /** Returns a member's backup, and then the files of its data directory. */
  const storedBy = async (name: string): Promise<[Buffer, Buffer]> => {
    const backup = join(folder, `${name}.backup`);
    await run(name, "backup", backup);
    await daemons.stop(name);
    const files = readdirSync(join(folder, name), { recursive: true, withFileTypes: true })
      .filter((each) => each.isFile())
      .map((each) => readFileSync(join(each.parentPath, each.name)));
    const bytes = readFileSync(backup);
    return [bytes[0] === 0x1f ? gunzipSync(bytes) : bytes, Buffer.concat(files)];
  };
  const expectNoSecret = async (name: string, ns: string): Promise<void> => {
    await daemons.untilPrints(name, `doc get -n ${ns} notes`, kept);
    expect(await shownTo(name, ns)).not.toContain(secret);
    for (const bytes of await storedBy(name))
      expect([bytes.includes(kept), bytes.includes(secret)]).toEqual([true, false]);
  };
  const onTerminal = (line: string, typed: string) =>
    runOnTerminal(line.split(" "), join(folder, "ann"), typed);
  return { ...daemons, fileOf, save, plant, shownTo, expectNoSecret, onTerminal };
}

test("a reader that is allowed after the offer has no removed password, and an absent writer's edit comes back", async () => {
  const net = await network(["ann", "bob", "cat"]);
  const { run, start, stop, save, untilPrints } = net;
  await run("ann", "namespace create @hr --write bob");
  await save("ann", "@hr", `${kept}\n${secret}\nlast\n`);
  await untilPrints("bob", "namespace join @hr", "created by ann");
  await untilPrints("bob", "doc get -n @hr notes", secret);
  await stop("ann");
  await run("bob", "doc edit -n @hr notes", net.fileOf("bob", "@hr"));
  await save("bob", "@hr", `${kept}\n${secret}\nbob\nlast\n`);
  await stop("bob");
  await start("ann");
  await save("ann", "@hr", `${kept}\nlast\n`);
  expect((await net.attempt("ann", "namespace allow @hr bob --write")).err).toBe("");

  const { code, err } = await net.onTerminal("namespace allow @hr cat --read", "y\n");
  expect([code, err]).toEqual([
    0,
    expect.stringMatching(/"notes" in @hr[^]*fresh copy of 1[^]*bob/),
  ]);
  await untilPrints("cat", "namespace join @hr", "created by ann");
  await untilPrints("cat", "doc get -n @hr notes", kept);
  await start("bob");
  await untilPrints("bob", "status", "restore them with");
  const [, undo] = /restore them with: .*? (doc undo .*)/.exec(await net.output("bob", "status"))!;
  await run("bob", undo!.replaceAll("'", ""));
  await untilPrints("cat", "doc get -n @hr notes", "bob");
  await untilPrints("ann", "doc get -n @hr notes", "bob");
  for (const name of ["ann", "bob"]) {
    await run(name, "doc edit -n @hr notes", net.fileOf(name, "@hr"));
    expect(readFileSync(net.fileOf(name, "@hr"), "utf8")).toBe(`${kept}\nbob\nlast\n`);
  }
  await net.expectNoSecret("cat", "@hr");
});

test("every grant names the documents that it opens, and a script's invitation can copy them first", async () => {
  const net = await network(["ann", "bob"], { bob: buildRelease(lastRelease) });
  const { run, attempt } = net;
  await run("ann", "namespace create @hr --read tag:hr");
  for (const ns of ["default", "@hr"]) await net.plant(ns);
  const remaining = async (line: string): Promise<string[] | undefined> =>
    JSON.parse(await run("ann", `--json ${line}`)).deletedText?.remaining.map(
      ({ namespace }: { namespace: string }) => namespace,
    );
  expect(await remaining("invite")).toEqual(["default"]);
  expect(await remaining("invite --tag hr=yes")).toEqual(["default", "@hr"]);
  expect(await remaining("invite --untrusted")).toBeUndefined();
  expect(await remaining("invite --skip-docs")).toBeUndefined();
  expect(await remaining("members tag bob ops=yes")).toBeUndefined();
  expect(await remaining("members tag bob hr=yes")).toEqual(["@hr"]);
  expect(await remaining("namespace allow @hr tag:ops --write")).toEqual(["@hr"]);
  expect(await attempt("ann", "invite")).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^\S+\n$/),
    err: expect.stringMatching(
      /"notes" in default[^]*--fresh-docs[^]*doc refresh --all -n default/,
    ),
  });
  expect((await net.onTerminal("invite", "n\n")).code).toBe(0);
  expect(await run("ann", "doc refresh --all --dry-run")).toBe("notes\n");
  // Without a copy, the password is on every holder's disk, but no command shows it.
  expect(await net.shownTo("ann", "default")).not.toContain(secret);

  await net.untilPrints("bob", "doc get notes", `${kept}\nlast\n`);
  await net.save("bob", "default", `${kept}\nlast\n`);
  await net.save("bob", "default", `${kept}\nlast\nseen\n`);
  await net.untilPrints("ann", "doc get notes", "seen");
  const { ticket, deletedText } = JSON.parse(await run("ann", "--json invite --fresh-docs"));
  expect(deletedText).toMatchObject({ refreshed: [{ key: "notes" }], behind: [] });
  expect(await run("bob", "doc get notes")).toBe(`${kept}\nlast\nseen\n`);
  expect(await net.output("bob", "status")).not.toContain("erased");
  await net.start("cat", ["--name", "cat", "--join", ticket]);
  await net.expectNoSecret("cat", "default");
  await net.save("bob", "default", `${kept}\nlast\nseen\nbob\n`);
  await net.untilPrints("ann", "doc get notes", `${kept}\nlast\nseen\nbob\n`);

  expect([
    await run("ann", "doc refresh -n @hr notes"),
    await run("ann", "doc refresh --all -n @hr"),
  ]).toEqual(["notes\n", ""]);
  expect((await attempt("ann", "doc refresh")).code).toBe(2);
  expect((await attempt("ann", "doc refresh nots")).err).toContain("no such document");
});
