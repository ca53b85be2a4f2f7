/** What 0.9.0 began to store opens whole: histories of every type, and the fields that got no layout number. */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { erasableTypes } from "../../src/features/data/erasure-schema.ts";
import { detailsOf, soon, treeOf } from "../../harness/folder-of-test.ts";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { erasedLines, erasedNamespaces, readErasures } from "./erasures.ts";
import { expectedIn, unpack } from "./fixture.ts";
import { deletedPhotos, localPartsOf } from "./local-records.ts";

describe.each(["5048234f"])("the records of %s", (release) => {
  test.each(["ann", "ben"])("%s lists and restores the erasures of every type", async (name) => {
    const folder = join(unpack(release, "network"), "erasures");
    const { client, info } = await daemonOfTest({ dataDir: join(folder, name) });
    const out = async (line: string) => (await coterie(line.split(" "), info)).out;
    expect(await readErasures(client)).toMatchObject(expectedIn(folder)[name === "ann" ? 0 : 1]);
    for (const ns of erasedNamespaces) {
      const at = { ns, key: "erased" };
      for (const type of erasableTypes)
        await client.request("POST /v1/erasures/{ns}/undo", { ns, query: { type, key: at.key } });
      expect(await client.request("GET /v1/multi/{ns}/{key}", at)).toMatchObject({
        values: [{ value: "one" }],
      });
      expect(await out(`record get -n ${ns} erased title`)).toBe("paint\n");
      expect(await out(`record get -n ${ns} erased done`)).toBe("true\n");
      expect(await out(`set ls -n ${ns} erased`)).toBe("ann\nben\nboth\n");
      expect(await client.request("GET /v1/doc/{ns}/{key}", at)).toMatchObject({ text: "笔记" });
      const { items } = await client.request("GET /v1/log/{ns}/{key}", at);
      expect(items.map(({ value }) => value)).toEqual(erasedLines);
      // The release has restored the second counter, so another undo must add nothing.
      await out(`counter undo -n ${ns} undone`);
      for (const key of ["erased", "undone"])
        expect(await out(`counter get -n ${ns} ${key}`)).toBe("100\n");
    }
    await coterieJson(["namespace", "undo", "@removed"], info);
    expect(await out("kv get -n @removed salary")).toMatch(/^5\n?$/);
    // Only the importer has what an import erased, and only its author the unseen work.
    if (name === "ann") {
      await out("counter undo imported");
      expect(await out("counter get imported")).toBe("7\n");
    } else {
      await out("log undo unseen");
      expect(await out("log tail unseen")).toMatch(/first[^]*second/);
    }
  });

  test("keep jobs, ports to a LAN, and what a folder holds back", async () => {
    const { dataDir, folder, project } = localPartsOf(unpack(release, "network"));
    const expected = expectedIn(folder);
    const daemon = await daemonOfTest({ dataDir });
    const { client } = daemon;
    expect((await client.request("GET /v1/jobs")).jobs).toMatchObject(expected.jobs);
    expect((await client.request("GET /v1/services")).lan).toMatchObject(expected.lan);

    // Unpacking has moved the folder's directory.
    await coterieJson(["folder", "join", "project", project], { dataDir });
    const { files, gitignore, problemList } = expected.folder;
    await expect
      .poll(() => detailsOf(daemon, "project"), soon)
      .toMatchObject({ state: "idle", files, gitignore, problemList });
    const { warnings } = await detailsOf(daemon, "project");
    expect(warnings.map(({ message }) => message).join("\n")).toMatch(
      /^evicted: deleted.*\nthe deletion of 30 files waits/,
    );
    expect(Object.keys(treeOf(project))).not.toContain(deletedPhotos[0]);
  });
});
