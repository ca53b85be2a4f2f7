/** A daemon on a small disk, whose user follows `coterie usage`. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { expect } from "vitest";
import { smallDisk } from "../../../daemon/small-disk.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { plainEnvironment, programIn } from "../../../../harness/daemon-process.ts";
import { soon } from "../../../support/named-daemons.ts";

export const MiB = 2 ** 20;

export function plant(path: string, bytes: number): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, randomBytes(bytes));
  return path;
}

export const commandsIn = (advice: string): string[] => advice.match(/\b(coterie|rm) [^;]+/g) ?? [];

type Following = {
  /** For the placeholders in the commands. */
  readonly values?: Readonly<Record<string, string>>;
  /** A pattern that selects among alternatives. */
  readonly only?: string;
  readonly leftBytes?: number;
  /** What the user adds to each command, in place of answering its question. */
  readonly flags?: string;
};

export async function crowdedNode(words: readonly string[] = []) {
  const disk = await smallDisk(8_192 * MiB);
  const build = testedBuild();
  // Root would run jobs as another user, and the disk's namespace has no other.
  const through = [...disk.through!, "unshare", "--map-user=1000", "--map-group=1000"];
  const start = () => daemonOfTest({ ...disk, through, build, words: ["--name", "bob", ...words] });
  const daemon = await start();
  const env = { ...plainEnvironment(), COTERIE_DATA_DIR: disk.dataDir };
  /** Rejects if a command fails. */
  const shell = async (script: string): Promise<string> => {
    const program = `coterie() { "${process.execPath}" "${programIn(build)}" "$@"; }`;
    const [command, ...args] = [...through, "sh", "-ec", `${program}; ${script}`];
    return (await promisify(execFile)(command, args, { env, timeout: 90_000 })).stdout;
  };
  /** `path` is the name or kind of a group and the name of a part, such as `shares/pins`. */
  const partAt = async (path: string) =>
    (await daemon.client.request("GET /v1/usage")).groups.flatMap(({ kind, name, parts }) =>
      parts.filter((part) => `${name ?? kind}/${part.name}` === path),
    )[0];
  const pollBytes = (path: string) =>
    expect.poll(async () => (await partAt(path))?.bytes ?? 0, { ...soon, message: path });
  const followed: string[] = [];
  /** Leaves 10 MiB free, runs the advice for a part in a shell, and waits until the part has shrunk. */
  const follow = async (
    path: string,
    { values = {}, only = "", leftBytes = 0, flags = "" }: Following = {},
  ) => {
    await pollBytes(path).toBeGreaterThan(leftBytes);
    disk.leave(10 * MiB);
    const commands = commandsIn((await partAt(path))!.advice!).filter((one) => one.match(only));
    for (const command of commands)
      await shell(
        `${command.replaceAll(/\b[A-Z]{3,}\b/g, (word) => values[word] ?? word)} ${flags}`,
      );
    await pollBytes(path).toBeLessThanOrEqual(leftBytes);
    followed.push(...commands);
  };
  return { ...daemon, disk, start, shell, partAt, pollBytes, follow, followed };
}
