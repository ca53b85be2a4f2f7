/** One laptop and an untrusted keeper follow the README, the keeper guide and the recovery guide for a week, under libfaketime. */
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { coterie } from "../harness/coterie-command.ts";
import { root } from "../harness/daemon-process.ts";
import { treeOf, write } from "../harness/folder-of-test.ts";
import { type Laptop, newLaptops, switchOff } from "./support/laptops.ts";
import { soon } from "./support/named-daemons.ts";
import { temporaryFolder } from "./support/temporary-folder.ts";

const pages = ["keepers", "recovery", "schedules"].map((name) => `docs/guides/${name}.md`);
const printed = ["README.md", ...pages]
  .map((page) => readFileSync(join(root, page), "utf8"))
  .join("\n");

async function household(context: TestContext) {
  const [ann, vps] = await newLaptops(context, ["ann", "vps"], 17_661);
  const home = temporaryFolder();
  const placed = (word: string): string =>
    /^(~|\/mnt)\/|\.(backup|jsonl)$/.test(word) ? join(home, word.replace(/^~/, "")) : word;
  /** Runs a command on the machine's clock. It must be printed, apart from the value of TICKET. */
  const follow = async (
    on: Laptop,
    line: string,
    { input = "", ticket = "", printedAs = line } = {},
  ) => {
    expect(printed).toContain(printedAs);
    const words = line.match(/"[^"]*"|\S+/g)!.slice(1);
    const { code, out, err } = await coterie(
      words.map((word) => placed(word.replaceAll('"', "").replace("TICKET", ticket))),
      { dataDir: on.dataDir, through: on.throughClock, input, endsWithinMs: 90_000 },
    );
    expect(code, `${line}: ${out}${err}`).toBe(0);
    return out;
  };
  const problemsOn = async (machine: Laptop): Promise<unknown[]> => {
    const status = await follow(machine, "coterie status --json", { printedAs: "coterie status" });
    return (JSON.parse(status) as { verdict: { problems: unknown[] } }).verdict.problems;
  };
  const expectWell = async (when: string): Promise<void> => {
    expect(await follow(ann, "coterie sync"), when).toMatch(/sealed on vps[^]*Synced/);
    for (const machine of [ann, vps])
      await expect.poll(() => problemsOn(machine), { ...soon, message: when }).toEqual([]);
    await follow(ann, "coterie doctor");
  };
  return { ann, vps, home, notes: join(home, "notes"), follow, expectWell };
}

type Household = Awaited<ReturnType<typeof household>>;

/** Resolves with the root key. */
async function setUp({ ann, vps, home, notes, follow }: Household): Promise<string> {
  await ann.start(0);
  await follow(ann, 'coterie kv put greeting "hello, world"');
  write(notes, { "plan.md": "day 0", "scans/2014.jpg": "a scan" });
  utimesSync(join(notes, "scans/2014.jpg"), 1_400_000_000, 1_400_000_000);
  await follow(ann, "coterie folder add ~/notes");

  const rootKey = await follow(ann, "coterie network root-key");
  const ticket = (await follow(ann, "coterie invite --untrusted")).trim();
  vps.setClock(0);
  await follow(vps, "coterie config set keeper.quota 200GiB");
  await vps.start(0, ["--join", ticket]);
  await expect.poll(async () => (await ann.attempt("members")).out, soon).toContain("vps");
  await follow(ann, "coterie keeper add notes vps");
  await follow(ann, "coterie namespace create @default --write all");
  await follow(ann, "coterie keeper add @default vps");
  const input = await follow(ann, "coterie export -n default");
  await follow(ann, "coterie import - -n default --into @default", { input });
  await follow(ann, "coterie kv del -n default --all --yes");
  await follow(ann, "coterie sync");

  await follow(ann, "coterie backup node.backup");
  await follow(ann, "coterie backup --verify node.backup");
  mkdirSync(join(home, "mnt/backups"), { recursive: true });
  await follow(ann, "coterie backup --every 1d --keep 7 --to /mnt/backups");
  return rootKey;
}

async function rehearse(house: Household, rootKey: string, day: number): Promise<void> {
  const { ann, vps, home, notes, follow } = house;
  const dataDir = join(home, "rehearsal");
  const inRehearsal = (line: string, more = {}) =>
    follow(ann, `coterie --data-dir ~/rehearsal ${line}`, { input: rootKey, ...more });
  const ticket = (await follow(vps, "coterie invite --recovery")).trim();
  await follow(ann, "coterie sync");
  await ann.stop();
  onTestFinished(async () => void (await coterie(["down"], { dataDir })));
  await inRehearsal("up --detach --name rehearsal --join TICKET --root-key", { ticket });
  await inRehearsal("keeper recover notes --root-key");
  await inRehearsal("folder join notes ~/notes-recovered");
  await inRehearsal("sync");
  await inRehearsal("down");
  expect(treeOf(join(home, "notes-recovered"))).toEqual(treeOf(notes));
  await ann.start(day);
  await follow(ann, "coterie members remove rehearsal --root-key", { input: rootKey });
  for (const name of ["rehearsal", "notes-recovered"])
    rmSync(join(home, name), { recursive: true });
}

async function undoMistake({ ann, notes, follow }: Household): Promise<void> {
  write(notes, { "today.md": "new today" });
  await follow(ann, "coterie sync");
  const before = treeOf(notes);
  for (const path of ["today.md", "scans"]) rmSync(join(notes, path), { recursive: true });
  await follow(ann, "coterie sync");
  await follow(ann, "coterie folder history ~/notes/plan.md");
  await follow(ann, "coterie folder restore ~/notes --at 1d");
  expect(treeOf(notes)).toEqual(before);
  expect(statSync(join(notes, "scans/2014.jpg")).mtimeMs).toBe(1_400_000_000_000);
}

test("sync succeeds every day, and no warning remains", async (context) => {
  const house = await household(context);
  const { ann, vps, home, notes, expectWell, follow } = house;
  const rootKey = await setUp(house);
  await expectWell("day 0");
  const backups = (): string[] =>
    readdirSync(join(home, "mnt/backups")).filter((name) => name.endsWith(".backup"));
  const chores: Record<number, () => Promise<unknown>> = {
    1: () => rehearse(house, rootKey, 1.01),
    3: () => undoMistake(house),
    4: () => follow(ann, "coterie keeper verify notes"),
    5: () => follow(ann, "coterie keeper add notes vps --history 90d"),
  };
  for (let day = 1; day <= 7; day++) {
    const last = backups().at(-1);
    await switchOff(ann, vps);
    for (const machine of [vps, ann]) await machine.start(day * 1.01);
    await expect.poll(() => backups().at(-1), soon).not.toBe(last);
    await chores[day]?.();
    write(notes, { "plan.md": `day ${day}`, [`diary/${day}.md`]: `第${day}天` });
    await expectWell(`day ${day}`);
  }
  expect(backups()).toHaveLength(7);
  expect((await ann.attempt("kv get -n @default greeting")).out).toBe("hello, world\n");
}, 600_000);
