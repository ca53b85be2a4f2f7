/** What users see of keepers, with real daemons. */
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { chromium } from "playwright-core";
import { describe, expect, onTestFinished, test } from "vitest";
import { chromiumProblem, executablePath } from "../../../../harness/chromium.ts";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { soon } from "../../../support/named-daemons.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { keeperGroup } from "./group.ts";

const long = { timeout: 180_000 };

/** Ann has the folder `notes`, which has no keeper yet. */
async function withNotes(laptops: readonly string[]) {
  const group = await keeperGroup(laptops);
  const { daemons, folder, notesOf, run } = group;
  const write = (name: string, file: string, content: string | Uint8Array): void =>
    writeFileSync(join(notesOf(name), file), content);
  const set = async (name: string, setting: string): Promise<void> => {
    await run(name, `config set ${setting}`);
    await run(name, "config reload");
  };
  const problemsOn = async (name: string) =>
    (await daemons.get(name)!.client.request("GET /v1/health")).problems.filter(({ code }) =>
      /^(?:KEEPER|SEALED)_/.test(code),
    );
  const untilWarns = (name: string, ...codes: string[]): Promise<void> =>
    expect.poll(async () => (await problemsOn(name)).map(({ code }) => code), soon).toEqual(codes);
  const metricsOf = async (name: string): Promise<string> =>
    (await daemons.get(name)!.client.requestBytes("GET /v1/metrics")).bytes.toString();
  /** Without the line breaks that depend on the length of paths. */
  const onTerminal = async (name: string, line: string): Promise<string> => {
    const { out, err } = await runOnTerminal(line.split(" "), join(folder, name));
    return stripVTControlCharacters(out + err)
      .replaceAll(/ --data-dir \S+/g, "")
      .replaceAll(/\s+/g, " ");
  };
  mkdirSync(notesOf("ann"));
  write("ann", "plan.bin", "first");
  await run("ann", "folder add --name notes", notesOf("ann"));
  return { ...group, write, set, problemsOn, untilWarns, metricsOf, onTerminal };
}

test(
  "a keeper without room says what to do on which machine, until it has some",
  long,
  async () => {
    const { metricsOf, onTerminal, output, run, set, stop, untilWarns, write } = await withNotes([
      "ann",
    ]);
    await set("vps", "keeper.quota 0");
    expect(await output("ann", "keeper ls")).toContain("No keepers");
    for (const name of ["ann", "vps"]) {
      expect(JSON.parse(await run(name, "--json status"))).not.toHaveProperty("keepers");
      expect((await metricsOf(name)) + (await output(name, "doctor --all"))).not.toContain(
        "keeper",
      );
    }
    expect(await output("ann", "keeper add nots vps")).toContain(
      "no folder or private namespace nots",
    );

    const fix = "to fix this on vps, raise the quota with: coterie config set keeper.quota SIZE";
    const added = await output("ann", "keeper add notes vps");
    expect(added).toContain("vps is now a keeper of notes: its keeper.quota is 0 or used up");
    expect(added).toContain(fix);
    expect(added).not.toContain("--untrusted");
    const refused = await output("ann", "sync");
    expect(refused).toContain(fix);
    expect(refused).toContain("waiting will not help");
    await untilWarns("ann", "KEEPER_FULL");
    await untilWarns("vps", "SEALED_QUOTA_UNSET");
    expect(await run("ann", "status --check")).toContain("keeper vps of notes");
    expect(await output("ann", "doctor")).toMatch(/^warn\tkeepers\tkeeper vps of notes/m);
    expect(await metricsOf("ann")).toContain('coterie_problems{code="KEEPER_FULL"} 1');

    await set("vps", "keeper.quota 1MiB");
    write("ann", "big", randomBytes(6 * 2 ** 20));
    expect(await output("ann", "sync")).toMatch(
      /vps lacks 1 file .* big \(it is full\)[^]*will not help/,
    );
    await untilWarns("vps", "SEALED_QUOTA_FULL");

    await set("ann", "files.uploadRate 1MiB");
    await set("vps", "keeper.quota 1GiB");
    await untilWarns("vps");
    const synced = await onTerminal("ann", "sync");
    expect(synced).toMatch(/uploading, [\d.]+ MiB so far/);
    expect(synced).toContain("folder notes: sealed on vps");
    expect(synced).toContain(
      "not covered: the root key on this disk, which alone can recover folder notes",
    );
    await untilWarns("ann");
    const status = await run("ann", "folder status notes");
    expect(status).toMatch(/^notes: sealed on vps; nobody else has joined yet/);
    expect(status).toMatch(/^ {2}keepers {4}vps: 100%, 6\.\d MiB; last from ann /m);
    expect(status).not.toMatch(/^ {2}members/m);
    expect(await onTerminal("ann", "keeper ls")).toMatch(
      /NAME KEEPER SIZE LAST FROM STATE.* notes vps 6\.\d MiB ann, /,
    );
    expect(await onTerminal("vps", "status")).toMatch(
      /notes 6\.\d MiB using 6\.\d MiB of 1\.0 GiB/,
    );
    const metrics = await metricsOf("vps");
    expect(metrics).toMatch(/^coterie_keeper_disk_bytes 6\d{6}$/m);
    expect(metrics).not.toMatch(/notes|vps/);

    await set("ann", "files.downloadRate 2MiB");
    expect(await onTerminal("ann", "keeper verify notes")).toMatch(
      /notes on vps: intact.*reading the copy, [\d.]+ MiB so far/,
    );

    await run("ann", "folder pause notes");
    expect(await output("ann", "sync")).toContain("cannot catch up with vps: the folder is paused");
    await run("ann", "folder resume notes");
    await run("ann", "sync");
    await stop("vps");
    await expect
      .poll(() => run("ann", "folder status notes"), soon)
      .toMatch(/vps: 100%, .*; offline/);
    await untilWarns("ann");
  },
);

test(
  "laptops that never meet see a losing version, and a former writer's changes",
  long,
  async () => {
    const group = await withNotes(["ann", "bob"]);
    const { notesOf, output, problemsOn, run, start, stop, untilPrints, untilWarns, write } = group;
    await run("ann", "keeper add notes vps");
    expect(await run("ann", "sync --with vps")).not.toContain("root key");
    await stop("ann");
    await untilPrints("bob", "status", "To join the folder notes");
    await run("bob", "folder join notes", notesOf("bob"));
    await run("bob", "sync");
    write("bob", "plan.bin", "bob's");
    expect(await run("bob", "sync")).toContain("folder notes: sealed on vps");
    expect(await output("bob", "sync --with ann --timeout 1s")).toMatch(
      /folder notes: ann .*\(offline\)[^]*not synced/,
    );
    await stop("bob");

    write("ann", "plan.bin", "ann's, which is later");
    await start("ann");
    expect(await run("ann", "sync")).toContain(
      "the losing version of plan.bin stays sealed on vps",
    );
    // Ann's version is later than Bob's visit, so he cannot have it from the keeper.
    expect(await run("ann", "status")).toContain("bob lacks 1 file (21 B) of folder notes");
    await stop("ann");

    await start("bob");
    write("bob", "last", "work");
    await run("bob", "sync");
    await Promise.all([stop("bob"), stop("vps")]);
    await start("ann");
    await run("ann", "namespace deny @notes bob --yes");
    await start("vps");
    await untilWarns("ann", "KEEPER_FORMER_WRITER");
    expect((await problemsOn("ann"))[0]!.message).toContain("changes by bob");
    expect(await output("ann", "sync --with vps")).toMatch(
      /coterie keeper recover notes[^]*will not help/,
    );
    expect(await run("ann", "keeper recover notes")).toContain("Took changes by bob");
    await untilWarns("ann");
  },
);

test(
  "a rollback and damage stay on record until the copy is verified, or they are dismissed",
  long,
  async () => {
    const { folder, output, run, sealedFiles, start, stop, untilWarns, write } = await withNotes([
      "ann",
    ]);
    const [sealed, saved] = [join(folder, "vps", "sealed"), join(folder, "saved")];
    await run("ann", "keeper add notes vps");
    await run("ann", "sync");
    cpSync(sealed, saved, { recursive: true });
    write("ann", "big", randomBytes(500_000));
    await run("ann", "sync");
    await stop("vps");
    rmSync(sealed, { recursive: true });
    cpSync(saved, sealed, { recursive: true });
    await start("vps");
    await run("ann", "sync");
    await untilWarns("ann", "KEEPER_ROLLED_BACK");
    expect(await run("ann", "dismiss notes")).toContain("its copy was rolled back");
    await untilWarns("ann");
    expect(await run("ann", "keeper verify notes")).toContain("notes on vps: intact");
    await untilWarns("ann");

    await Promise.all([stop("ann"), stop("vps")]);
    rmSync(sealedFiles().find((path) => statSync(path).size > 400_000)!);
    await start("vps");
    await untilWarns("vps", "SEALED_COPY_DAMAGED");
    await start("ann");
    await untilWarns("ann", "KEEPER_DAMAGED");
    await expect
      .poll(() => output("ann", "keeper verify notes"), soon)
      .toMatch(/: (?:intact|repaired)/);
    await untilWarns("ann");
    await untilWarns("vps");
  },
);

test("a new reader is told why its copy stays empty", long, async () => {
  const { output, run, start, stop, untilPrints, untilWarns } = await withNotes(["ann", "bob"]);
  await run("ann", "namespace create @pay");
  await run("ann", "kv put -n @pay salary 1");
  await run("ann", "keeper add @pay vps");
  await run("ann", "sync --with vps -n @pay");
  await stop("vps");
  await run("ann", "namespace allow @pay bob --read");
  await untilPrints("bob", "namespace show @pay", /readers +bob/);
  await stop("ann");
  await start("vps");
  await output("bob", "namespace join @pay --timeout 1s");
  await untilWarns("bob", "KEEPER_NOT_SEALED");
  expect(await output("bob", "sync -n @pay --timeout 2s")).toContain(
    "to fix this on a member that writes to @pay, start the daemon",
  );
  await start("ann");
  await untilWarns("bob");
});

test(
  "keeper add points out a member that is not untrusted, and one that is offline",
  long,
  async () => {
    const { output, run, start, stop, untilPrints } = await withNotes(["ann"]);
    const { ticket } = JSON.parse(await run("ann", "--json invite")) as { ticket: string };
    await start("bob", ["--name", "bob", "--join", ticket]);
    await untilPrints("ann", "members", /bob/);
    await stop("bob");
    await untilPrints("ann", "members", /bob.*offline/);
    expect(await output("ann", "keeper add notes bob")).toMatch(
      /once bob connects[^]*invite --untrusted/,
    );
  },
);

describe("in a browser", () => {
  skipAllFor(chromiumProblem);

  test("a folder shows its keepers, and a keeper what it keeps", long, async () => {
    const { daemons, run } = await withNotes(["ann"]);
    await run("ann", "keeper add notes vps");
    const browser = await chromium.launch({
      executablePath: executablePath!,
      args: ["--no-sandbox"],
    });
    onTestFinished(() => browser.close());
    const untilShows = async (name: string, view: string, title: string, wanted: RegExp) => {
      const page = await browser.newPage();
      await page.goto((await daemons.get(name)!.client.request("POST /v1/ui")).url);
      await page.getByRole("navigation").waitFor();
      await page.goto(`${page.url()}#/${view}`);
      await expect
        .poll(() => page.getByRole("region", { name: title }).innerText(), soon)
        .toMatch(wanted);
    };
    await untilShows("ann", "folders?name=notes", "Keepers", /vps\s+100%, .*; last from ann/);
    await untilShows("ann", "access?ns=@notes", "Keepers", /vps\s+.*up to date/);
    await untilShows("vps", "", "Sealed copies on this node", /of 1\.0 GiB[^]*notes\s+[\d.]+ KiB/);
  });
});
