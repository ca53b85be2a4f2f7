/** `--copies` with real daemons. The tests share one pair, and the last one destroys the writer. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeClient } from "../../../../src/client/node-client.ts";
import { temporaryFolder } from "../../../support/cli-process.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { launchPair } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";

const folder = temporaryFolder();
const namespaces = ["default", "@pay", "@metrics"];
let one: DaemonProcess;
let other: DaemonProcess;
let node: NodeClient;

const attempt = (line: string, daemon = one) => runPiped(line.split(" "), daemon.info.dataDir);

async function run(line: string, daemon = one) {
  const { code, err } = await attempt(line, daemon);
  expect(code, `${line}: ${err}`).toBe(0);
}

beforeAll(async () => {
  ({ one, other } = await launchPair(folder.path));
  node = new NodeClient(one.client);
  await run("namespace create @pay --read all");
  await run("namespace create @metrics --write all --copies 2");
  await run("sync -n default");
  await run("namespace join @pay", other);
  await run("sync");
});

afterAll(async () => {
  await Promise.all([one.kill(), other.kill()]);
  folder[Symbol.dispose]();
});

test.each(namespaces)("the other member has a write to %s when it returns", async (ns) => {
  for (const [flags, get] of [
    [`-n ${ns}`, `kv get k -n ${ns}`],
    [`-n ${ns} --multi`, `kv get k -n ${ns} --all`],
  ] as const) {
    await run(`kv put k value ${flags} --copies 1`);
    expect((await attempt(get, other)).out).toContain("value");
    await run(`kv del k ${flags} --copies 1`);
    expect((await attempt(get, other)).code).toBe(1);
    await run(`kv del never-written ${flags} --copies 1`);
  }
});

test.each(namespaces)("the other member has a record of %s when its change returns", async (ns) => {
  const there = new NodeClient(other.client);
  await node.updateRecord(ns, "r", { done: true }, { copies: 1 });
  expect(await there.getRecord(ns, "r")).toEqual({ done: true });
  await node.deleteRecord(ns, "r", { copies: 1 });
  expect(await there.getRecord(ns, "r")).toBeUndefined();
});

test.each(["0", "-1", "1.5", "all", "10001"])(
  "%s copies are refused before the write",
  async (count) => {
    expect((await attempt(`kv put bad v --copies ${count}`)).code).toBe(2);
    await expect(node.put("default", "bad", "v", { copies: Number(count) })).rejects.toMatchObject({
      code: "BAD_REQUEST",
    });
    expect(await node.get("default", "bad")).toBeUndefined();
  },
);

test("with more copies than members it exits 4 early, and keeps the write", async () => {
  const { code, err } = await attempt("kv put many v --copies 2 --timeout 1h");
  expect(code).toBe(4);
  expect(err).toMatch(/the write exists here and will spread.*only 1 other member keeps/s);
  expect(await node.get("default", "many")).toBe("v");
});

test("every kind of write can time out, and a prefix is still deleted whole", async () => {
  const options = { copies: 2, timeoutMs: 1 };
  const timeout = { code: "TIMEOUT", message: expect.stringContaining("will spread") };
  await expect(node.delete("@pay", "k", options)).rejects.toMatchObject(timeout);
  await expect(node.write("@metrics", { put: { a: 1 } }, options)).rejects.toMatchObject(timeout);
  for (const key of ["tmp/a", "tmp/b"]) await run(`kv put ${key} v --multi`);
  expect((await attempt("kv del --prefix tmp/ --multi --yes --copies 2")).code).toBe(4);
  expect((await attempt("kv ls --prefix tmp/ --multi")).out).toBe("");
});

test("confirmed writes outlive their writer", async () => {
  const put = { small: "v", large: "v".repeat(100_000) };
  await Promise.all(namespaces.map((ns) => node.write(ns, { put }, { copies: 1 })));
  await Promise.all([one.kill(), other.kill()]);
  other = await launchDaemon({ dataDir: other.info.dataDir });
  for (const ns of namespaces)
    expect(await new NodeClient(other.client).get(ns, "large")).toBe(put.large);
  expect(await attempt("kv put alone v --copies 1 --timeout 100ms", other)).toMatchObject({
    code: 4,
    err: expect.stringContaining("0 of 1 other member confirmed it (one "),
  });
});
