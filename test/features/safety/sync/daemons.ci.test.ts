/** `coterie sync` with real daemons and every kind of data. The tests share one group, and the last one destroys it. */
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeClient } from "../../../../src/client/node-client.ts";
import { temporaryFolder } from "../../../support/cli-process.ts";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import { launchPair } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";

const folder = temporaryFolder();
const at = (...path: string[]) => join(folder.path, ...path);
const namespaces = ["default", "@pay", "@metrics"];
let one: DaemonProcess;
let other: DaemonProcess;

const sync = (...words: string[]) => coterie(["sync", ...words], one.info);

async function writeEverywhere(value: string) {
  for (const ns of namespaces) await new NodeClient(one.client).put(ns, "key", value);
  writeFileSync(at("notes", "file"), value);
}

beforeAll(async () => {
  ({ one, other } = await launchPair(folder.path, ["--enable-faults"]));
  mkdirSync(at("notes"));
  await coterieJson(["namespace", "create", "@pay", "--read", "all"], one.info);
  await coterieJson(
    ["namespace", "create", "@metrics", "--write", "all", "--copies", "2"],
    one.info,
  );
  await coterieJson(["folder", "add", at("notes")], one.info);
  await writeEverywhere("first");
});

afterAll(async () => {
  await Promise.all([one.kill(), other.kill()]);
  folder[Symbol.dispose]();
});

test("fails for data that no other member keeps, until one does", async () => {
  expect(await sync("-n", "default")).toMatchObject({
    code: 0,
    out: "public state: on other\nSynced.\n",
  });
  // A busy daemon may time out before it knows the reason, but no attempt may succeed.
  const codes = new Set<number | null>();
  const briefly = async (): Promise<string> => {
    const { code, out } = await sync("-n", "@pay", "--timeout", "200ms");
    codes.add(code);
    return out;
  };
  const fix = "to fix this on another member, run: coterie namespace join @pay";
  await expect.poll(briefly).toBe(`@pay: no other member keeps it\n${fix}\n`);
  expect([...codes]).toEqual([4]);
  await coterieJson(["namespace", "join", "@pay"], other.info);
  await coterieJson(["folder", "join", "notes", at("copy")], other.info);
  expect(await sync("--with", "other")).toMatchObject({ code: 0 });
  expect(readFileSync(at("copy", "file"), "utf8")).toBe("first");
});

test("has nothing to wait for where a sharded namespace has no copy", async () => {
  await coterieJson(["namespace", "create", "@far", "--read", "all", "--copies", "1"], one.info);
  await new NodeClient(one.client).sync({ namespace: "default" });
  expect(await coterie(["sync", "-n", "@far"], other.info)).toMatchObject({
    code: 0,
    out: expect.stringContaining("keeps no copy"),
  });
});

test.each([
  [{ with: ["nobody"] }, "NOT_FOUND"],
  [{ with: ["one"] }, "BAD_REQUEST"],
  [{ copies: 0 }, "BAD_REQUEST"],
  [{ copies: 1, all: true }, "BAD_REQUEST"],
  [{ folder: "nothing" }, "NOT_FOUND"],
  [{ namespace: "@nothing" }, "BAD_NAMESPACE"],
  [{ copies: 2, timeoutMs: 100 }, "TIMEOUT"],
])("the library refuses %j with %s", async (options, code) => {
  await expect(new NodeClient(one.client).sync(options)).rejects.toMatchObject({ code });
});

test("ends under continuous writes", async () => {
  const done = new AbortController();
  const writing = (async () => {
    for (let count = 0; count < 100_000 && !done.signal.aborted; count++) {
      for (const ns of namespaces)
        await new NodeClient(one.client).put(ns, `key ${count % 5}`, count);
      await new NodeClient(other.client).put("default", "theirs", count);
      writeFileSync(at("notes", `busy ${count % 50}`), `${count}`);
    }
  })();
  const synced = new NodeClient(one.client).sync({ all: true }).finally(() => done.abort());
  await writing;
  expect(done.signal.aborted).toBe(true);
  expect(await synced).toMatchObject({ outcome: "synced" });
});

test("times out in a partition; once it has succeeded, the node can be destroyed", async () => {
  await new NodeClient(one.client).sync();
  await one.client.request("PUT /v1/faults", { json: { blockedPeers: [other.info.peerId] } });
  await writeEverywhere("last");
  const photo = randomBytes(3_000_000);
  writeFileSync(at("photo"), photo);
  await coterieJson(["share", "add", at("photo")], one.info);
  const late = await sync("--timeout", "2s");
  expect(late.code).toBe(4);
  for (const title of ["public state", "@pay", "@metrics"])
    expect(late.out).toContain(`${title}: other may lack`);
  for (const title of ["folder notes", "share photo"]) expect(late.out).toContain(`${title}: `);
  expect(late.out).not.toContain(": on ");

  await one.client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
  await new NodeClient(one.client).sync();
  await Promise.all([one.kill(), other.kill()]);
  for (const name of ["one", "notes", "photo"]) rmSync(at(name), { recursive: true });
  other = await launchDaemon({ dataDir: at("other") });
  for (const ns of namespaces)
    expect(await new NodeClient(other.client).get(ns, "key")).toBe("last");
  expect(readFileSync(at("copy", "file"), "utf8")).toBe("last");
  expect((await coterie(["share", "cat", "photo"], other.info)).stdout.equals(photo)).toBe(true);
});
