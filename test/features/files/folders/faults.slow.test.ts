/**
 * Rounds of edits, renames and deletions on two real daemons, with partitions, kill -9 and a full disk. `COTERIE_FOLDER_ROUNDS` sets
 * how many.
 */
import fs from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { isConflictCopy } from "../../../../src/features/files/folders/model/paths.ts";
import { findingText } from "../../../../testnet/judge/model/check-history.ts";
import { FolderUser, readFiles } from "../../../../testnet/judge/model/folder-user.ts";
import { noSmallDisk, smallDisk } from "../../../daemon/small-disk.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import type { DaemonProcess, StartOptions } from "../../../../harness/daemon-process.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { joinFolder, settled, soon, treeOf } from "../../../../harness/folder-of-test.ts";

skipAllFor(noSmallDisk());

const rounds = Number(process.env["COTERIE_FOLDER_ROUNDS"] ?? 10);
const name = "chaos";

test(
  `${rounds} rounds lose and resurrect nothing, and list every conflict`,
  { timeout: 120_000 + rounds * 15_000 },
  async () => {
    const [prng, disk, home] = [
      new Prng(rounds),
      await smallDisk(128 * 2 ** 20),
      temporaryFolder(),
    ];
    const places: StartOptions[] = [{ dataDir: join(home, "node") }, disk];
    const paths = places.map(({ dataDir }) => `${dataDir}-files`);
    const roots = paths.map((path, at) => `${places[at]!.seenAt ?? ""}${path}`);
    const daemons: DaemonProcess[] = [];
    const start = async (at: number, ...words: string[]) => {
      daemons[at] = await daemonOfTest({ ...places[at]!, words: ["--enable-faults", ...words] });
    };
    await start(0);
    await start(1, ...(await joining(daemons[0]!)));
    const addresses = daemons.map(({ info }) => info.addresses[0]!.replace(/\/p2p\/.*/, ""));
    fs.mkdirSync(roots[0]!);
    await daemons[0]!.client.request("POST /v1/folders/{name}", {
      name,
      json: { path: paths[0]! },
    });
    await joinFolder(daemons[1]!, name, paths[1]!);
    const partition = (isCut: boolean) =>
      daemons[0]!.client.request("PUT /v1/faults", {
        json: { blockedPeers: isCut ? [daemons[1]!.info.peerId] : [] },
      });
    const user = new FolderUser(() => prng.between(0, 1));
    const copies = new Set<string>();
    let isFull = false;

    for (let round = 1; round <= rounds; round++) {
      const fault = ["partition", "kill", "full", "kill"][round % 4];
      if (fault === "partition" || prng.chance(0.3)) await partition(true);
      if (fault === "full" && !isFull) disk.fill(prng.pick([0, 200_000]));
      isFull ||= fault === "full";
      for (let step = 0; step < 8; step++) {
        user.act(prng.pick(roots));
        await new Promise((resolve) => setTimeout(resolve, prng.between(0, 250))); // the user's pace
      }
      if (fault === "kill") {
        const at = prng.below(2);
        await daemons[at]!.kill();
        user.act(roots[at]!);
        await start(at, "--listen", addresses[at]!);
      }
      if (prng.chance(0.5)) await partition(false);
      if (round % 5 !== 0 && round !== rounds) continue;

      if (isFull) disk.free();
      isFull = false;
      await partition(false);
      const differences = async () => {
        const states = await Promise.all(daemons.map((daemon) => settled(daemon, name)));
        // in so small a folder, the deletions of a minute can be a mass deletion
        for (const [at, { warnings }] of states.entries()) {
          if (!warnings.some(({ message }) => message.includes("waits for confirmation"))) continue;
          await daemons[at]!.client.request("POST /v1/folders/{name}/confirm", { name });
        }
        const shown = await Promise.all(
          daemons.map(({ client }) =>
            client.request("GET /v1/namespaces/{ns}", { ns: `@${name}` }),
          ),
        );
        const isEqual =
          shown[0]!.digest === shown[1]!.digest &&
          states.every(({ state, problems }) => state === "idle" && problems === 0);
        const [one, other] = roots.map((root) => treeOf(root));
        if (isEqual && isDeepStrictEqual(one, other)) return "none";
        const differing = Object.keys({ ...one, ...other }).filter(
          (path) => one![path] !== other![path],
        );
        return JSON.stringify({
          round,
          differing,
          digests: shown.map(({ digest }) => digest),
          states,
        });
      };
      await expect.poll(differences, { ...soon, timeout: 120_000 }).toBe("none");
      const files = readFiles(roots[0]!);
      expect(user.check(files).map(findingText), `round ${round}`).toEqual([]);
      const inTree = [...files.keys()].filter(isConflictCopy);
      for (const path of inTree) copies.add(path);
      for (const { client } of daemons) {
        const { conflicts } = await client.request("GET /v1/folders/{name}/conflicts", { name });
        const listed = conflicts.filter(({ kind }) => kind !== "merge").map(({ path }) => path);
        expect(listed.toSorted()).toEqual(inTree.toSorted());
      }
    }
    if (rounds >= 100) expect(copies.size).toBeGreaterThan(5);
  },
);
