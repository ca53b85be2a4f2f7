/** Two people edit one file, each on a machine of their own, while the machines cannot reach one another. */
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import { DocProvider } from "../../../../src/yjs.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "../../../../harness/daemon-process.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
const build = testedBuild();
let one: DaemonProcess;
let other: DaemonProcess;

beforeAll(async () => {
  const words = ["--enable-faults"];
  one = await launchDaemon({ build, dataDir: join(folder, "one"), words });
  const more = [...words, ...(await joining(one))];
  other = await launchDaemon({ build, dataDir: join(folder, "other"), words: more });
  await connected(one, other);
});

afterAll(async () => {
  await Promise.all([one.kill(), other.kill()]);
  rmSync(folder, { recursive: true, force: true });
});

const fileOf = (at: DaemonProcess): string => join(folder, `${at === one ? "one" : "other"}.md`);

async function edit(at: DaemonProcess): Promise<string> {
  const words = ["doc", "edit", "paper", fileOf(at)];
  const { code, err } = await coterie(words, { build, dataDir: at.info.dataDir });
  expect({ code, err }).toEqual({ code: 0, err: "" });
  return readFileSync(fileOf(at), "utf8");
}

const text = async (at: DaemonProcess): Promise<string> =>
  (
    await at.client
      .request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "paper" })
      .catch(() => ({ text: "" }))
  ).text;

async function cut(isCut: boolean): Promise<void> {
  for (const [at, from] of [
    [one, other],
    [other, one],
  ] as const) {
    await at.client.request("PUT /v1/faults", {
      json: { blockedPeers: isCut ? [from.info.peerId] : [] },
    });
  }
}

test("after the heal both files hold both edits, and a restart changes nothing", async () => {
  const base = Array.from({ length: 20 }, (_, line) => `line ${line} of the paper\n`).join("");
  writeFileSync(fileOf(one), base);
  await edit(one);
  await until("the other has it", async () => (await text(other)) === base);
  expect(await edit(other)).toBe(base);

  await cut(true);
  writeFileSync(
    fileOf(one),
    base.replace("line 3 of", "line three of").replace("line 9 of the", "line 9 of one's"),
  );
  writeFileSync(
    fileOf(other),
    `a title\n${base.replace("line 9 of the paper", "the other's line 9 of the paper")}`,
  );
  await edit(one);
  await edit(other);
  expect(await text(one)).not.toContain("a title");
  await cut(false);

  const both = async (): Promise<boolean> => {
    const [ours, theirs] = [await text(one), await text(other)];
    return ours === theirs && ours.includes("a title") && ours.includes("line three");
  };
  await until("both hold both", both, 20_000);
  const files = [await edit(one), await edit(other)];
  expect(files[0]).toBe(files[1]);
  for (const part of ["a title\n", "line three of", "one's", "other's", "line 19 of the paper\n"]) {
    expect(files[0]).toContain(part);
  }

  const { dataDir } = one.info;
  await one.kill();
  one = await launchDaemon({ build, dataDir, words: ["--enable-faults"] });
  expect(await text(one)).toBe(files[0]);
});

/** Exchanges a new file with a document of its own. */
async function startDocument(key: string) {
  const pathOf = (name: string): string => join(folder, `${key}-${name}`);
  const run = (...words: string[]) =>
    coterie(["doc", ...words], { build, dataDir: one.info.dataDir });
  const exchange = (name: string, ...words: string[]) => run("edit", key, pathOf(name), ...words);
  const shared = async () =>
    (await one.client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key })).text;
  writeFileSync(pathOf("a"), "one\ntwo\n");
  await exchange("a");
  return { pathOf, exchange, shared };
}

test("a file that takes the place of a vanished one deletes nothing", async () => {
  const { pathOf, exchange, shared } = await startDocument("vanished");
  for (const [gone, next] of [
    ["a", "b"],
    ["b", "b"],
  ] as const) {
    rmSync(pathOf(gone));
    writeFileSync(pathOf(next), "");
    expect(await exchange(next)).toMatchObject({ code: 0 });
    expect([await shared(), readFileSync(pathOf(next), "utf8")]).toEqual([
      "one\ntwo\n",
      "one\ntwo\n",
    ]);
  }
  rmSync(pathOf("b"));
  writeFileSync(pathOf("c"), "one\n");
  expect(await exchange("c")).toMatchObject({
    code: 6,
    err: expect.stringContaining("--moved-from"),
  });
  expect(await exchange("c", "--moved-from", pathOf("typo"))).toMatchObject({ code: 1 });
  expect(await shared()).toBe("one\ntwo\n");
  await exchange("c", "--moved-from", pathOf("b"));
  expect(await shared()).toBe("one\n");
});

test("a script that fetches into temporary files leaves few records behind", async () => {
  const { pathOf, exchange } = await startDocument("fetched");
  const count = (): number => readdirSync(join(one.info.dataDir, "edits")).length;
  const before = count();
  for (let run = 0; run < 6; run++) {
    await exchange(`${run}`);
    rmSync(pathOf(`${run}`));
  }
  expect(count() - before).toBe(4);
});

test("a renamed file continues, and what either side loses is kept", async () => {
  const { pathOf, exchange, shared } = await startDocument("kept");
  const keptBy = async (name: string): Promise<string[]> => {
    const { kept = [] } = JSON.parse((await exchange(name, "--json")).out) as { kept?: string[] };
    return kept.map((path) => readFileSync(path, "utf8"));
  };
  await exchange("other");
  renameSync(pathOf("a"), pathOf("b"));
  writeFileSync(pathOf("b"), "two\n");
  expect(await keptBy("b")).toEqual(["one\ntwo\n"]);
  expect(await shared()).toBe("two\n");
  expect(await keptBy("other")).toEqual(["one\ntwo\n"]);
  expect(await keptBy("other")).toEqual([]);
  writeFileSync(pathOf("b"), "");
  expect(await keptBy("b")).toEqual(["two\n"]);
  expect(await shared()).toBe("");
});

test("a provider shares a document of a private namespace between two members", async () => {
  const run = (at: DaemonProcess, line: string) =>
    coterie(line.split(" "), { dataDir: at.info.dataDir });
  await run(one, "namespace create @drafts --write all");
  await until(
    "the other has joined",
    async () => (await run(other, "namespace join @drafts")).code === 0,
  );
  const [here, there] = [one, other].map((node) => {
    const doc = new Y.Doc();
    new DocProvider({ node, namespace: "@drafts", key: "plan", doc }).doc
      .getArray()
      .push([node.pid]);
    onTestFinished(() => doc.destroy());
    return doc.getArray();
  });
  await until("both have both", () => here!.length === 2 && there!.length === 2);
  expect(here!.toJSON()).toEqual(there!.toJSON());
});
