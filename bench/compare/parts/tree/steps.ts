/** The steps of a day with a real tree, in their order. Each can run alone after the first sync. */
import fs from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ifPresent } from "../../../../src/host/files.ts";
import { type Pair, until, untilAll } from "../folder-pairs.ts";
import { untilAtRest } from "./cost.ts";

export type Day = {
  readonly pair: Pair;
  readonly from: string;
  readonly to: string;
  /** All files of the tree. */
  readonly paths: readonly string[];
  /** The directories that are renamed and deleted. */
  readonly renamed: string;
  readonly deleted: string;
};

export type Step = {
  readonly name: string;
  readonly needsCommands?: true;
  readonly isProbed?: true;
  /** It cannot be repeated. */
  readonly isOnce?: true;
  /** Is not measured. */
  prepare?(day: Day): Promise<unknown>;
  run(day: Day): Promise<unknown>;
};

const saves = 10;
const crowdFiles = 30_000;

const below = ({ paths }: Day, top: string): string[] =>
  paths.filter((path) => path.startsWith(`${top}/`));

async function saveRepeatedly({ from, to }: Day, path: string): Promise<void> {
  for (let count = 0; count < saves; count++) {
    fs.writeFileSync(join(from, path), `save ${count}`);
    const read = (): string => ifPresent(() => fs.readFileSync(join(to, path), "utf8"), "");
    await until("the save arrives", () => read() === `save ${count}`);
  }
}

function saveAndSync({ pair, from }: Day): Promise<unknown> {
  fs.appendFileSync(join(from, "before-sync.dat"), "a line\n");
  return pair.command!("sync", "--timeout", "10m");
}

async function scanBoth({ pair }: Day): Promise<void> {
  await Promise.all([pair.scan(0), pair.scan(1)]);
  await untilAtRest(pair);
}

async function deleteDirectory({ pair, from, to, deleted }: Day): Promise<void> {
  await rm(join(from, deleted), { recursive: true, force: true });
  await untilAll(to, [deleted], false);
  await until("both are idle", () => pair.isIdle(), 2_000);
}

export const firstSync: Step = {
  name: "first-sync",
  isOnce: true,
  isProbed: true,
  async run({ pair, from, to, paths }) {
    await pair.share(from, to, 1);
    await untilAll(to, paths);
  },
};

export const laterSteps: readonly Step[] = [
  { name: "sync", needsCommands: true, isProbed: true, run: saveAndSync },
  { name: "save", run: (day) => saveRepeatedly(day, "note.dat") },
  {
    name: "status",
    needsCommands: true,
    isProbed: true,
    run: ({ pair }) => pair.command!("status"),
  },
  { name: "usage", needsCommands: true, isProbed: true, run: ({ pair }) => pair.command!("usage") },
  {
    name: "rescan",
    isProbed: true,
    prepare: scanBoth,
    async run({ pair }) {
      await pair.scan();
      await until("both are idle", () => pair.isIdle(), 500);
    },
  },
  { name: "later-sync", needsCommands: true, isProbed: true, prepare: scanBoth, run: saveAndSync },
  { name: "verify", needsCommands: true, run: ({ pair }) => pair.command!("folder", "verify") },
  // Threads end and memory is returned in the first minute. The wait for rest completes the second.
  { name: "idle", prepare: () => sleep(60_000), run: () => sleep(57_000) },
  { name: "restart", prepare: ({ pair }) => pair.stop(), run: ({ pair }) => pair.start() },
  {
    name: "rename",
    isOnce: true,
    isProbed: true,
    async run(day) {
      const { from, to, renamed } = day;
      fs.renameSync(join(from, renamed), join(from, "renamed"));
      await untilAll(
        to,
        below(day, renamed).map((path) => `renamed${path.slice(renamed.length)}`),
      );
      await untilAll(to, [renamed], false);
    },
  },
  { name: "delete", isOnce: true, isProbed: true, run: deleteDirectory },
  {
    name: "restore",
    isOnce: true,
    needsCommands: true,
    isProbed: true,
    async prepare(day) {
      await deleteDirectory(day);
      await untilAtRest(day.pair);
    },
    async run(day) {
      await day.pair.command!("folder", "restore", join(day.from, day.deleted));
      const paths = below(day, day.deleted);
      const restored = paths.filter((path) =>
        fs.lstatSync(join(day.from, path), { throwIfNoEntry: false }),
      );
      if (restored.length < paths.length) {
        process.stderr.write(`the restore has left out ${paths.length - restored.length} files\n`);
        process.exitCode = 1;
      }
      await untilAll(day.to, restored);
    },
  },
  {
    name: "crowded-save",
    isOnce: true,
    async prepare({ pair, from, to }) {
      const paths = Array.from({ length: crowdFiles }, (_, at) => `crowd/IMG_${at}.dat`);
      fs.mkdirSync(join(from, "crowd"));
      for (const path of paths) fs.writeFileSync(join(from, path), path);
      await untilAll(to, paths);
      await untilAtRest(pair);
    },
    run: (day) => saveRepeatedly(day, "crowd/note.dat"),
  },
];
