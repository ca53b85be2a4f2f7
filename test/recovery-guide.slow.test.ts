/** Follows each recipe of the recovery guide with real daemons, and checks what came of it. */
import { readFileSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie } from "../harness/coterie-command.ts";
import { daemonOfTest } from "./support/daemon-of-test.ts";
import { connected, joining } from "../harness/daemon-pair.ts";
import { type DaemonProcess, root } from "../harness/daemon-process.ts";
import { temporaryFolder } from "./support/temporary-folder.ts";

const guide = readFileSync(join(root, "docs/guides/recovery.md"), "utf8");
const blocks = Array.from(guide.matchAll(/^```sh\n(.*?)^```/gms), ([, block]) => block!);
const untried = new Set(blocks.flatMap((block) => block.trim().split(/\n| && /)));
const soon = { timeout: 30_000, interval: 100 };

/** Machines by name. `follow` runs a command of the guide on one, with files in a common folder. */
function group() {
  const folder = temporaryFolder();
  const dataDir = (machine: string) => join(folder, machine);
  const run = async (machine: string, command: string, input = "") => {
    const words = command.split(" ").slice(1);
    const placed = words.map((word) =>
      /\.(?:backup|jsonl)$/.test(word) ? join(folder, word) : word,
    );
    const { code, out, err } = await coterie(placed, { dataDir: dataDir(machine), input });
    expect(code, `${command}: ${err}`).toBe(0);
    return out;
  };
  const follow = (machine: string, command: string, { name = "", input = "", more = "" } = {}) => {
    expect(guide).toContain(command);
    expect(guide).toContain(more.trim());
    untried.delete(command);
    return run(machine, command.replace("NAME", name) + more, input);
  };
  const up = async (machine: string, inviter?: DaemonProcess) => {
    untried.delete("coterie up");
    untried.delete("coterie up -d");
    const words = inviter ? ["--name", machine, ...(await joining(inviter))] : [];
    const daemon = await daemonOfTest({ dataDir: dataDir(machine), words });
    if (inviter) await connected(inviter, daemon);
    return daemon;
  };
  const found = (name: string) => daemonOfTest({ dataDir: dataDir(name), words: ["--name", name] });
  return { dataDir, run, follow, up, found };
}

const put = ({ client }: DaemonProcess, key: string, value: string) =>
  client.request("POST /v1/kv/{ns}", { ns: "default", json: { ops: [{ key, value }] } });
const valuesOn = async ({ client }: DaemonProcess) => {
  const { items } = await client.request("GET /v1/kv/{ns}", { ns: "default" });
  return Object.fromEntries(items.map(({ key, value }) => [key, value]));
};
const has = (daemon: DaemonProcess, values: object) =>
  expect.poll(() => valuesOn(daemon), soon).toEqual(values);
const membersOf = async ({ client }: DaemonProcess) =>
  (await client.request("GET /v1/members")).members
    .flatMap(({ name, rank }) => (rank ? name : []))
    .toSorted();
const knows = (daemon: DaemonProcess, ...names: string[]) =>
  expect.poll(() => membersOf(daemon), soon).toEqual(names);

test("a stolen admin's laptop is removed with those it admitted, who can be readmitted", async () => {
  const { run, follow, up, found } = group();
  const ann = await found("ann");
  const laptop = await up("laptop", ann);
  await run("ann", "coterie members promote laptop");
  await expect.poll(() => joining(laptop), soon).toHaveLength(2);
  const friend = await up("friend", laptop);
  await knows(ann, "ann", "friend", "laptop");
  await follow("ann", "coterie members remove NAME", { name: "laptop", more: " --void" });
  await knows(ann, "ann");
  await follow("ann", "coterie members readmit NAME", { name: "friend" });
  await knows(ann, "ann", "friend");
  await put(ann, "after", "the theft");
  await friend.kill();
  await has(await up("friend", ann), { after: "the theft" });
  expect(await valuesOn(laptop)).toEqual({});
});

test("a backup replaces a failed disk, or becomes another member", async () => {
  const { follow, up, found } = group();
  const ann = await found("ann");
  const bob = await up("bob", ann);
  await put(ann, "before", "1");
  await follow("ann", "coterie backup node.backup");
  await follow("ann", "coterie backup --verify node.backup");
  await put(bob, "since", "2");
  await ann.kill();
  await follow("new", "coterie restore node.backup");
  const replacement = await up("new");
  expect(replacement.info.peerId).toBe(ann.info.peerId);
  await has(replacement, { before: "1", since: "2" });
  await follow("copy", "coterie restore node.backup", { more: " --new-identity" });
  const copy = await up("copy");
  expect(copy.info.peerId).not.toBe(ann.info.peerId);
  await has(copy, { before: "1", since: "2" });
});

test("a truncated store is repaired, and a machine without a backup joins again", async () => {
  const { dataDir, follow, up, found } = group();
  const ann = await found("ann");
  const bob = await up("bob", ann);
  await put(ann, "k", "v");
  await has(bob, { k: "v" });
  await follow("bob", "coterie down");
  const file = join(dataDir("bob"), "store", "data.db");
  truncateSync(file, statSync(file).size / 2);
  await follow("bob", "coterie repair");
  const repaired = await up("bob");
  await has(repaired, { k: "v" });
  await repaired.kill();
  await has(await up("bob-again", ann), { k: "v" });
  await follow("ann", "coterie members remove NAME", { name: "bob" });
  await knows(ann, "ann", "bob-again");
});

test("the root key makes another owner, who removes the lost machine and takes it back", async () => {
  const { follow, up, found } = group();
  const ann = await found("ann");
  const bob = await up("bob", ann);
  const input = await follow("ann", "coterie network root-key");
  await knows(bob, "ann", "bob");
  await ann.kill();
  await follow("bob", "coterie network recover", { input });
  await follow("bob", "coterie members remove NAME --root-key", { name: "ann", input });
  await up("carl", bob);
  await knows(bob, "bob", "carl");
  await follow("bob", "coterie members readmit NAME --root-key", { name: "ann", input });
  await knows(bob, "ann", "bob", "carl");
});

test("without the root key, the data moves to a new network", async () => {
  const { run, follow, up, found } = group();
  const ann = await found("ann");
  const bob = await up("bob", ann);
  await put(ann, "k", "v");
  await run("bob", "coterie counter add visits 3");
  await has(bob, { k: "v" });
  await ann.kill();
  for (const words of ["export all.jsonl", "down", "leave"])
    await follow("bob", `coterie ${words}`);
  const owner = await up("bob");
  await follow("bob", "coterie import all.jsonl");
  expect(owner.info.network.id).not.toBe(ann.info.network.id);
  expect(await run("bob", "coterie counter get visits")).toBe("3\n");
  await has(await up("carl", owner), { k: "v" });
});

test("overwritten values come back from the history, and from a backup", async () => {
  const { follow, up, found } = group();
  const ann = await found("ann");
  const bob = await up("bob", ann);
  await put(ann, "greeting", "hello");
  await follow("ann", "coterie backup node.backup");
  await put(ann, "greeting", "oops");
  expect(await follow("ann", "coterie kv history greeting")).toMatch(/oops\n.*hello\n/);
  await follow("ann", "coterie kv undo greeting");
  await put(ann, "config/wrong", "imported");
  const undo = "coterie kv undo --prefix config/ --since 10m";
  expect(await follow("ann", `${undo} --dry-run`)).toBe("would delete config/wrong\n");
  await has(bob, { greeting: "hello", "config/wrong": "imported" });
  await follow("ann", `${undo} --yes`);
  await has(bob, { greeting: "hello" });

  await put(ann, "greeting", "oops");
  await has(bob, { greeting: "oops" });
  await follow("no-node", "coterie export --from-backup node.backup --prefix greeting old.jsonl");
  await follow("bob", "coterie import old.jsonl");
  await has(ann, { greeting: "hello" });
  await knows(ann, "ann", "bob");
});

test("the guide has no command that was not run above", () => {
  expect([...untried]).toEqual([]);
});
