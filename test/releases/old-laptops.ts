/**
 * Laptops whose data an old release has written. Only the last release is built, so the data is recorded, much like a snapshot: if its
 * file in `fixtures/laptops` is missing, the test builds that release, runs `write` on it, and saves the result.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { TestContext } from "vitest";
import { archiveFolder } from "../../scripts/package/archive.ts";
import { foundGroup, type Laptop, newLaptops, switchOff } from "../support/laptops.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, fixtureOf } from "../../harness/releases/build.ts";

type Group<Names> = { [Index in keyof Names]: Laptop };

type Recording<Names extends readonly string[]> = {
  readonly name: string;
  readonly release: string;
  readonly members: Names;
  /** How many of the last members `write` admits itself. */
  readonly latecomers?: number;
  /** The address books keep the ports. */
  readonly firstPort: number;
  write(laptops: Group<Names>): Promise<void>;
};

/** A directory that is recorded with the laptop. It has moved by then, so a folder in it must be joined again. */
export const filesOf = ({ dataDir }: Laptop): string => `${dataDir}.files`;

const directoriesOf = (laptop: Laptop): string[] => [laptop.dataDir, filesOf(laptop)];

async function record<Names extends readonly string[]>(
  context: TestContext,
  { release, members, latecomers = 0, firstPort, write }: Recording<Names>,
  file: string,
): Promise<void> {
  if (process.env["COTERIE_TEST_STRICT"]) throw new Error(`${file} is missing`);
  const build = buildRelease(release);
  const founders = members.length - latecomers;
  const laptops = [
    ...(await foundGroup(context, members.slice(0, founders), { firstPort, build })),
    ...(await newLaptops(context, members.slice(founders), firstPort + founders)),
  ];
  for (const laptop of laptops) laptop.build = build;
  await write(laptops as Group<Names>);
  await switchOff(...laptops);
  const folder = join(temporaryFolder(), "laptops");
  for (const path of laptops.flatMap(directoriesOf).filter(existsSync)) {
    cpSync(path, join(folder, basename(path)), { recursive: true });
    rmSync(path, { recursive: true }); // The daemon must not find a folder in its former place.
  }
  writeFileSync(join(folder, "recorded-at"), String(Date.now()));
  mkdirSync(fixtureOf("laptops"), { recursive: true });
  archiveFolder(folder, file);
}

/** Returns them switched off and upgraded. Their days count from the recording. */
export async function oldLaptops<const Names extends readonly string[]>(
  context: TestContext,
  recording: Recording<Names>,
): Promise<Group<Names>> {
  const file = fixtureOf("laptops", `${recording.release}-${recording.name}.tar.gz`);
  if (!existsSync(file)) await record(context, recording, file);
  const cwd = temporaryFolder();
  execFileSync("tar", ["-xzf", file, "--strip-components=1"], { cwd });
  execFileSync("chmod", ["-R", "go=", cwd]);
  const recordedMs = Number(readFileSync(join(cwd, "recorded-at"), "utf8"));
  const laptops = await newLaptops(context, recording.members, recording.firstPort);
  for (const laptop of laptops) {
    for (const path of directoriesOf(laptop)) {
      const recorded = join(cwd, basename(path));
      if (existsSync(recorded)) cpSync(recorded, path, { recursive: true });
    }
    laptop.dayZeroSeconds = Math.ceil((recordedMs - Date.now()) / 1_000);
  }
  return laptops;
}
