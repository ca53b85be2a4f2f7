/** A file from one node to another's disk. Each receiver is timed from the moment it knows of the file. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../../src/host/wait.ts";
import { launchPair } from "../../../harness/daemon-pair.ts";
import { root } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { coterieOf, timed, writeRandomFile } from "../../support/runs.ts";
import { besideRelease, type Comparison, type Measure } from "../../support/comparison.ts";
import { startSyncthings } from "./syncthing.ts";

async function untilExists(path: string): Promise<void> {
  requireThat(
    await waitUntil(() => existsSync(path), { timeoutMs: 120_000, everyMs: 5 }),
    `${path} appears`,
  );
}

async function rateOf(path: string, fetch: () => Promise<void>): Promise<number[]> {
  const ms = await timed(fetch);
  return [statSync(path).size / 1_000 / ms];
}

/** Returns the time in ms that a node without a copy takes to get what `write` has created at a path. */
async function timeGet(
  build: string,
  [folder, stack]: Parameters<Measure>,
  write: (path: string) => void,
): Promise<number> {
  const { one, other } = await launchPair(folder, [], build);
  for (const { kill } of [one, other]) stack.defer(kill);
  const [path, copy] = [join(folder, "file"), join(folder, "copy")];
  write(path);
  // one copy, so that the other node fetches nothing before it is asked to
  await coterieOf(build, "share", "add", path, "--copies", "1", "--data-dir", one.info.dataDir);
  // The disk must not be busy with the original while the copy is timed.
  execFileSync("sync", ["--file-system", folder]);
  return timed(() =>
    coterieOf(build, "share", "get", "file", "--output", copy, "--data-dir", other.info.dataDir),
  );
}

function getFile(build: string): Measure {
  return async (...place) => {
    const ms = await timeGet(build, place, writeRandomFile);
    return [statSync(join(place[0], "copy")).size / 1_000 / ms];
  };
}

const smallFiles = 5_000;

function writeSmallFiles(path: string): void {
  for (let index = 0; index < smallFiles; index++) {
    const directory = join(path, `${index % 100}`);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, `${index}`), randomBytes(4_096));
  }
}

export const getTree: Comparison = besideRelease(
  "get-tree",
  [{ what: "`share get` of 5,000 files of 4 KiB", unit: "/s" }],
  (build) =>
    async (...place) => [(smallFiles * 1_000) / (await timeGet(build, place, writeSmallFiles))],
);

export const file: Comparison = {
  name: "file",
  peer: "Syncthing",
  needs: ["syncthing", "syncthing"],
  rows: [{ what: "`share get` of 256 MiB to a file", unit: "MB/s" }],
  ours: getFile(root),
  onBuild: getFile,
  async theirs(folder, stack) {
    const homes = ["one", "other"].map((name) => join(folder, name));
    mkdirSync(join(folder, "one/files"), { recursive: true });
    writeRandomFile(join(folder, "one/files/file"));
    execFileSync("sync", ["--file-system", folder]);
    startSyncthings(homes, stack, { shared: "files" });
    const copy = join(folder, "other/files/file");
    await untilExists(join(folder, "other/files/.syncthing.file.tmp"));
    return rateOf(copy, () => untilExists(copy));
  },
};
