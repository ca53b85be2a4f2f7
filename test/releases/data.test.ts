/** What a release stored opens whole. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { restoreBackup, verifyBackup } from "../../src/features/backup/restore.ts";
import { coterieJson } from "../support/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import type { DaemonProcess } from "../support/daemon-process.ts";
import { recordedReleases } from "./build.ts";
import { expectedIn, surfaceOf, unpack } from "./fixture.ts";
import { memberNames, readNode, untilEqual } from "./network.ts";

describe.each(recordedReleases())("a network of %s", { timeout: 120_000 }, (release) => {
  async function expectAsBefore(folder: string): Promise<DaemonProcess[]> {
    const daemons: DaemonProcess[] = [];
    for (const name of memberNames) {
      const daemon = await daemonOfTest({ dataDir: join(folder, name) });
      for (const other of daemons) await daemon.client.dial(other.info.addresses);
      daemons.push(daemon);
    }
    await untilEqual(daemons);
    const found = await Promise.all(
      daemons.map(({ client }) => readNode(client, surfaceOf(release))),
    );
    expect(found).toMatchObject(expectedIn(folder));
    expect(await daemons[1]!.client.counterAdd("default", "visits", 1)).toMatchObject({
      value: "13",
    });
    return daemons;
  }

  test("starts from its data directories", async () => {
    const folder = unpack(release, "network");
    const [ann] = await expectAsBefore(folder);
    const dataDir = join(folder, "cat");
    await coterieJson(["share", "get", "album", "-o", join(folder, "got")], { dataDir });
    expect(readFileSync(join(folder, "got/photo"), "utf8")).toBe("a photo");
    await ann!.client.fileUnpin("photo"); // refused unless it is pinned
    await expect(ann!.client.fileUnpin("photo")).rejects.toMatchObject({ code: "NOT_FOUND" });
    if (!surfaceOf(release).includes("command cas get")) return;
    // its registers are out of reach, since a copy of a store never votes
    expect(await coterieJson(["council", "ls"], { dataDir })).toMatchObject({
      councils: [{ name: "main" }],
    });
  });

  test("starts from its backups", async () => {
    const folder = unpack(release, "network");
    for (const name of memberNames) {
      const [dataDir, file] = [join(folder, name), join(folder, `${name}.backup`)];
      rmSync(dataDir, { recursive: true });
      expect(await verifyBackup({ file })).toMatchObject({ name, owner: name === "ann" });
      await restoreBackup({ file, dataDir });
    }
    await expectAsBefore(folder);
  });
});
