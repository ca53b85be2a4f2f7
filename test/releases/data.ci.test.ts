/** What a release stored opens whole. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { restoreBackup, verifyBackup } from "../../src/features/safety/backup/restore.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { setClockOfTest } from "../support/clock-of-test.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { recordedReleases } from "../../harness/releases/build.ts";
import { expectedIn, expectedNodes, unpack } from "./fixture.ts";
import { memberNames, readNode, readValues, untilEqual } from "./network.ts";
import { hasPrivateData, notesOf, privateData, untilFileHas } from "./private-data.ts";

async function startMembers(folder: string): Promise<DaemonProcess[]> {
  const daemons: DaemonProcess[] = [];
  for (const name of memberNames) {
    const daemon = await daemonOfTest({ dataDir: join(folder, name) });
    for (const other of daemons)
      await daemon.client.request("POST /v1/dial", { json: { addresses: other.info.addresses } });
    daemons.push(daemon);
  }
  await untilEqual(daemons);
  return daemons;
}

async function expectRecorded(
  daemons: readonly DaemonProcess[],
  folder: string,
  part: keyof typeof privateData,
): Promise<void> {
  // The member that starts first may stand in for an absent holder, until it has handed that copy off.
  const hasNoSurplusCopy = async (): Promise<boolean> => {
    const asked = daemons.map(({ client }) =>
      client.request("GET /v1/namespaces/{ns}", { ns: "@metrics" }),
    );
    return (await Promise.all(asked)).some(({ digest }) => digest === null);
  };
  await until("@metrics has no surplus copy", hasNoSurplusCopy, 90_000);
  const found = await Promise.all(daemons.map(({ client }) => privateData[part](client)));
  expect(found).toMatchObject(expectedIn(folder, `${part}.json`));
}

/** Before the upgrade, Ann wrote "first" and then "second". */
async function expectUndo(ann: DaemonProcess, ben: DaemonProcess, release: string): Promise<void> {
  const kv = ({ info }: DaemonProcess, line: string) =>
    runPiped(["kv", ...line.split(" ")], info.dataDir);
  const history = async (ns: string) =>
    (await ben.client.request("GET /v1/history/{ns}/{key}", { ns, key: "edited" })).versions;
  if (release === "4a53f3e") {
    // That release did not record whether it had missed a version.
    expect((await kv(ben, "undo edited")).err).toMatch(/run it on ann.*--to/);
  } else {
    expect((await kv(ben, "undo edited --dry-run")).out).toBe("would restore edited: first\n");
  }
  const { stamp } = (await history("default"))[1]!;
  expect((await kv(ben, `undo edited --dry-run --to ${stamp}`)).out).toBe(
    "would restore edited: first\n",
  );
  for (const ns of ["default", "@pay", "@metrics"]) {
    const values = ["second", "first"];
    for (const value of ["first", "second"]) {
      const to = value === "first" ? "" : ` --to ${(await history(ns))[1]!.stamp}`;
      expect(await kv(ann, `undo -n ${ns} edited${to}`)).toMatchObject({
        out: `restored edited: ${value}\n`,
      });
      values.unshift(value);
      await expect
        .poll(() => history(ns), { timeout: 30_000 })
        .toMatchObject(values.map((each) => ({ value: each })));
    }
  }
}

describe.each(recordedReleases())("a network of %s", (release) => {
  async function expectAsBefore(folder: string): Promise<DaemonProcess[]> {
    const daemons = await startMembers(folder);
    const found = await Promise.all(daemons.map(({ client }) => readNode(client)));
    expect(found).toMatchObject(expectedNodes(folder));
    expect(
      await daemons[1]!.client.request("POST /v1/counter/{ns}/{key}", {
        ns: "default",
        key: "visits",
        json: { by: "1" },
      }),
    ).toMatchObject({
      value: "13",
    });
    return daemons;
  }

  test("starts from its data directories", async () => {
    const folder = unpack(release, "network");
    const daemons = await expectAsBefore(folder);
    const [ann, ben] = daemons;
    const dataDir = join(folder, "cat");
    await coterieJson(["share", "get", "album", "-o", join(folder, "got")], { dataDir });
    expect(readFileSync(join(folder, "got/photo"), "utf8")).toBe("a photo");
    await ann!.client.request("DELETE /v1/files/{what}/pin", { what: "photo" }); // refused unless it is pinned
    await expect(
      ann!.client.request("DELETE /v1/files/{what}/pin", { what: "photo" }),
    ).rejects.toMatchObject({ code: "NOT_FOUND" });
    if (release === "4c7cefb") return; // It had no councils.
    // its registers are out of reach, since a copy of a store never votes
    expect(await coterieJson(["council", "ls"], { dataDir })).toMatchObject({
      councils: [{ name: "main" }],
    });
    if (!hasPrivateData(folder)) return;
    await expectRecorded(daemons, folder, "namespaces");
    await expectRecorded(daemons, folder, "history");
    await expectUndo(ann!, ben!, release);
    // unpacking has moved the folder's directories
    for (const { info } of [ann!, ben!])
      await coterieJson(["folder", "join", "notes", notesOf(folder, info.name)], info);
    writeFileSync(join(notesOf(folder, "ben"), "plan.md"), "third");
    await untilFileHas(join(notesOf(folder, "ann"), "plan.md"), "third");
    await coterieJson(["folder", "restore", join(notesOf(folder, "ben"), "gone")], ben!.info);
    await untilFileHas(join(notesOf(folder, "ann"), "gone"), "first");
  });

  test("starts from its backups", async () => {
    const folder = unpack(release, "network");
    for (const name of memberNames) {
      const [dataDir, file] = [join(folder, name), join(folder, `${name}.backup`)];
      rmSync(dataDir, { recursive: true });
      expect(await verifyBackup({ file })).toMatchObject({ name });
      await restoreBackup({ file, dataDir });
    }
    const daemons = await expectAsBefore(folder);
    if (!hasPrivateData(folder)) return;
    await expectRecorded(daemons, folder, "namespaces");
    const { client, info } = daemons[0]!;
    await client.request("DELETE /v1/kv/{ns}/{key}", { ns: "default", key: "edited" });
    await coterieJson(["import", join(folder, "ann.export"), "-n", "default"], info);
    expect(await coterieJson(["kv", "get", "edited"], info)).toMatchObject({ value: "second" });
  });
});

test("a network that was off for two years loses replaced versions, and no value", async () => {
  const folder = unpack("4a53f3e", "network");
  setClockOfTest(Date.now() + 2 * 365 * 86_400_000);
  const daemons = await startMembers(folder);
  await expectRecorded(daemons, folder, "namespaces");
  for (const [member, { client }] of daemons.entries()) {
    expect(await readValues(client, "default")).toMatchObject(expectedIn(folder)[member].values);
    await expect
      .poll(() => client.request("GET /v1/history/{ns}/{key}", { ns: "default", key: "edited" }), {
        timeout: 90_000,
      })
      .toMatchObject({ versions: [{ value: "second" }] });
  }
});
