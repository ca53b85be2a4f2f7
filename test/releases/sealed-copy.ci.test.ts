/** The sealed copies that a release left on a keeper open whole. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { soon, treeOf, write } from "../../harness/folder-of-test.ts";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { unpack } from "./fixture.ts";
import { sealedFiles, sealedPartsOf } from "./sealed-copy.ts";

/** Those that have keepers. */
const releases = ["fb7b96ea", "5048234f"];

describe.each(releases)("a sealed copy of %s", (release) => {
  test("is recovered with the root key alone", async () => {
    const folder = unpack(release, "network");
    const parts = sealedPartsOf(folder);
    const keeper = await daemonOfTest({ dataDir: parts.vps });
    const { ticket } = await coterieJson<{ ticket: string }>(["invite", "--recovery"], keeper.info);
    const [dataDir, notes] = [join(folder, "new"), join(folder, "new-notes")];
    const input = readFileSync(parts.rootKey, "utf8");
    const run = (line: string) => coterieJson(line.split(" "), { dataDir, input });
    onTestFinished(async () => void (await coterie(["down"], { dataDir })));
    await run(`up --detach --no-mdns --listen /ip4/127.0.0.1/tcp/0 --join ${ticket} --root-key`);
    for (const name of ["notes", "@pay"]) await run(`keeper recover ${name} --root-key`);
    await coterieJson(["folder", "join", "notes", notes], { dataDir });
    write(join(folder, "expected"), sealedFiles);
    await expect.poll(() => treeOf(notes), soon).toEqual(treeOf(join(folder, "expected")));
    expect(await run("kv get -n @pay salary")).toMatchObject({ value: "second" });
    expect(await run("counter get -n @pay visits")).toMatchObject({ value: "7" });
    if (release === "fb7b96ea") return; // Its keepers had no history.
    expect(await run("keeper ls")).toMatchObject({
      keepers: expect.arrayContaining([expect.objectContaining({ historyMs: 90 * 86_400_000 })]),
    });
    // The first of these versions is in a section of the history, and the second still in the log.
    for (const path of ["gone", "plan.md"])
      await coterieJson(["folder", "restore", join(notes, path)], { dataDir });
    await expect
      .poll(() => treeOf(notes), soon)
      .toMatchObject({ gone: "gone", "plan.md": "first" });
  });

  test("is continued by its writer", async () => {
    const parts = sealedPartsOf(unpack(release, "network"));
    const keeper = await daemonOfTest({ dataDir: parts.vps });
    const { client, info } = await daemonOfTest({ dataDir: parts.laptop });
    await client.request("POST /v1/dial", { json: { addresses: keeper.info.addresses } });
    // Unpacking has moved the folder's directory.
    await coterieJson(["folder", "join", "notes", parts.notes], info);
    write(parts.notes, { "plan.md": "third" });
    await coterieJson(["network", "root-key"], info); // The upgrade guide asks for this.
    await coterieJson(["sync", "--with", "vps"], info);
    for (const name of ["notes", "@pay"]) {
      const { code, out } = await coterie(["keeper", "verify", name], info);
      expect({ code, out }).toEqual({ code: 0, out: expect.stringContaining("intact") });
    }
  });
});
