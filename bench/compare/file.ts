/** A file from one node to another's disk. Each receiver is timed from the moment it knows of the file. */
import { existsSync, mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { waitUntil } from "../../src/host/wait.ts";
import { launchPair } from "../../test/support/daemon-pair.ts";
import { root } from "../../test/support/daemon-process.ts";
import { requireThat } from "../measurement.ts";
import { coterieOf, timed, writeRandomFile } from "../speed/runs.ts";
import type { Comparison, Measure } from "./comparison.ts";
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

function getFile(build: string): Measure {
  return async (folder, stack) => {
    const { one, other } = await launchPair(folder, [], build);
    for (const { kill } of [one, other]) stack.defer(kill);
    const [path, copy] = [join(folder, "file"), join(folder, "copy")];
    writeRandomFile(path);
    // one copy, so that the other node fetches nothing before it is asked to
    await coterieOf(build, "share", "add", path, "--copies", "1", "--data-dir", one.info.dataDir);
    return rateOf(copy, () =>
      coterieOf(build, "share", "get", "file", "--output", copy, "--data-dir", other.info.dataDir),
    );
  };
}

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
    startSyncthings(homes, stack, { shared: "files" });
    const copy = join(folder, "other/files/file");
    await untilExists(join(folder, "other/files/.syncthing.file.tmp"));
    return rateOf(copy, () => untilExists(copy));
  },
};
