/** A daemon starts with a fault and every feature in use. Once the cause has gone, each works again without a restart. */
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../src/browser.ts";
import { builtInFeatures } from "../../src/features/index.ts";
import { write } from "../../harness/folder-of-test.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { createCouncil } from "../../harness/council.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected } from "../../harness/daemon-pair.ts";
import { freePort } from "../support/free-port.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { skipAllFor } from "../support/skipping.ts";
import { noSmallDisk, smallDisk } from "./small-disk.ts";

skipAllFor(noSmallDisk());

const MiB = 2 ** 20;

/** These keep nothing between requests, apart from what the store has. */
const stateless = [
  "admin",
  "block transfer",
  "document rooms",
  "erasures",
  "events",
  "export",
  "member-health",
  "public-dht",
  "questions",
  "trace",
  "untrusted",
];

async function listenOn(port: number): Promise<() => Promise<unknown>> {
  const server = createServer((_request, response) => response.end("served"));
  await once(server.listen(port, "127.0.0.1"), "listening");
  const close = (): Promise<unknown> => once(server.close(), "close");
  onTestFinished(() => void server.close());
  return close;
}

const textAt = async (url: string): Promise<string> => (await fetch(url)).text();

/** The node "small" has its data directory and a folder on a small disk, and "big" is its peer. */
async function nodeWithEveryFeature() {
  const disk = await smallDisk(512 * MiB);
  const group = await namedDaemons(["big"]);
  const big = (line: string, ...words: string[]) => group.run("big", line, ...words);
  const small = async (line: string, ...words: string[]): Promise<string> => {
    const { code, out, err } = await coterie([...line.split(" "), ...words], disk);
    expect(code, `${line}: ${err}${out}`).toBe(0);
    return out;
  };
  const at = (...parts: string[]): string => join(group.folder, ...parts);
  const onDisk = (...parts: string[]): string => join(disk.dataDir, "..", ...parts);
  const seen = (path: string): string => join(disk.seenAt!, path);
  const ports = { web: await freePort(), metrics: await freePort(), forward: await freePort() };
  const site = await freePort();
  await listenOn(site);

  const { ticket } = JSON.parse(await big("--json invite")) as { ticket: string };
  for (const name of ["web", "metrics"] as const)
    await small(`config set ${name}.listen 127.0.0.1:${ports[name]}`);
  await small("config set keeper.quota 100MiB");
  const start = (...words: string[]) => daemonOfTest({ ...disk, words });
  let daemon = await start("--name", "small", "--join", ticket);
  await createCouncil(group.daemons.get("big")!, daemon);
  await group.untilPrints("big", "members", "small");

  write(at("photos"), { "cat.jpg": "a cat" });
  write(seen(onDisk("plans")), { "plan.md": "first" });
  await small("share add", at("photos"));
  await small("share pin photos --follow");
  await small("folder add", onDisk("plans"));
  await small("namespace create @pay --write all");
  await big("namespace create @sealed");
  await big("keeper add @sealed small");
  await small("on change --prefix hooked -- touch", at("hooked"));
  await small("schedule add daily --every 24h --council main -- touch", at("scheduled"));
  await small(`service expose site --tcp 127.0.0.1:${site} --allow all`);
  await small(`service forward site --listen 127.0.0.1:${ports.forward}`);
  mkdirSync(seen(onDisk("mount")));
  await small("lend --to big --when always --unsandboxed big --folder", onDisk("mount", "jobs"));
  const { token } = JSON.parse(await small("--json token create board --namespace board"));
  const page = (await daemon.client.request("POST /v1/ui")).url;
  // Only a page with a session is served again after a restart.
  const { hash, origin, pathname } = new URL(page);
  const headers = { origin, authorization: `Bearer ${hash.slice(1)}` };
  expect((await fetch(`${origin}${pathname}session`, { method: "POST", headers })).status).toBe(
    200,
  );
  await group.untilPrints("big", "folder ls", "plans");
  await big("folder join plans", at("joined"));
  await big("namespace join @pay");
  await expect.poll(() => existsSync(at("joined", "plan.md")), soon).toBe(true);

  const untilExists = (path: string) => expect.poll(() => existsSync(path), soon).toBe(true);
  const reaches = async (written: string, read: string, wanted: string): Promise<void> => {
    await small(written);
    await group.untilPrints("big", read, wanted);
  };
  const uses: Record<string, () => Promise<unknown>> = {
    kv: () => reaches("kv put key again", "kv get key", "again"),
    counters: () => reaches("counter add visits 7", "counter get visits", "7"),
    sets: () => reaches("set add fruits pear", "set ls fruits", "pear"),
    records: () => reaches("record set task title=paint", "record get task", "paint"),
    logs: () => reaches("log append diary rain", "log tail diary", "rain"),
    documents: () => reaches(`doc edit notes ${at("photos", "cat.jpg")}`, "doc get notes", "a cat"),
    namespaces: () => reaches("kv put -n @pay salary 100", "kv get -n @pay salary", "100"),
    council: () => reaches("cas put deployed v1", "cas get deployed", "v1"),
    async files() {
      await small("share get photos -o", at("copy"));
      write(at("photos"), { "dog.jpg": "a dog" });
      await big("share add --force", at("photos"));
      const [{ root }] = JSON.parse(await big("--json share ls")).shares;
      await expect.poll(() => small("--json share ls --pins"), soon).toContain(root);
    },
    async folders() {
      write(seen(onDisk("plans")), { "out.md": "from small" });
      write(at("joined"), { "in.md": "from big" });
      await untilExists(at("joined", "out.md"));
      await untilExists(seen(onDisk("plans", "in.md")));
    },
    async keepers() {
      const sealed = () => readdirSync(seen(join(disk.dataDir, "sealed")), { recursive: true });
      const before = sealed();
      await big("kv put -n @sealed secret 1");
      await expect.poll(sealed, soon).not.toEqual(before);
      await group.untilPrints("big", "keeper verify @sealed", "intact");
    },
    async hooks() {
      await big("kv put hooked yes");
      await untilExists(at("hooked"));
    },
    async schedules() {
      await small("schedule run daily");
      await untilExists(at("scheduled"));
    },
    async services() {
      expect(await textAt(`http://127.0.0.1:${ports.forward}`)).toBe("served");
      await group.untilPrints("big", "service ls", "site");
    },
    async jobs() {
      const job = await coterie(["run", "--", "echo", "done"], { dataDir: at("big") });
      expect(job).toMatchObject({ code: 0, out: "done\n" });
    },
    web: () => connect({ url: `http://127.0.0.1:${ports.web}`, token }).put("board", "1", "paint"),
    metrics: async () =>
      expect(await textAt(`http://127.0.0.1:${ports.metrics}/metrics`)).toContain("coterie_files"),
    ui: () => expect.poll(() => textAt(page), soon).toContain("<script"),
    members: () => group.untilPrints("big", "members", /small\t.*alive/),
    notices: () => small("dismiss"),
    usage: () => small("usage"),
    backup: () => small("backup", at("small.backup")),
    sync: () => small("sync"),
  };
  const problems = async (): Promise<string[]> => {
    const status = await daemon.client.request("GET /v1/status", { query: { verdict: true } });
    return status.verdict!.problems.map(({ code, message }) => `${code}: ${message}`);
  };
  return {
    disk,
    ports: [...Object.values(ports), Number(new URL(page).port)],
    inDataDir: (name: string): string => seen(join(disk.dataDir, name)),
    onDisk: (name: string): string => seen(onDisk(name)),
    problems,
    /** Kills the daemon, so that its next start has to recover, and starts it after `harm`. */
    async restartAfter(harm: () => unknown): Promise<void> {
      await daemon.kill();
      await harm();
      daemon = await start();
    },
    async expectAllWork(): Promise<void> {
      await connected(daemon, group.daemons.get("big")!);
      await expect.poll(problems, { ...soon, timeout: 30_000 }).toEqual([]);
      for (const use of Object.values(uses)) await use();
      expect([...Object.keys(uses), ...stateless].toSorted()).toEqual(
        builtInFeatures.map(({ name }) => name).toSorted(),
      );
    },
  };
}

test("a full disk", { timeout: 180_000 }, async () => {
  const node = await nodeWithEveryFeature();
  await node.restartAfter(() => {
    // An unindexed tail makes the block store write before it can open.
    writeFileSync(
      node.inDataDir("blocks/000000ff.pack"),
      readFileSync(node.inDataDir("blocks/00000001.pack")),
    );
    node.disk.leave(0);
  });
  expect((await node.problems()).join()).toContain("SHARES_UNAVAILABLE");
  node.disk.leave(8_192 * MiB);
  await node.expectAllWork();
});

test("unreadable files, missing directories and busy ports", { timeout: 180_000 }, async () => {
  const node = await nodeWithEveryFeature();
  const files = ["folders", "hooks", "schedules", "services", "tokens", "pins"].map(
    (name) => `${name}.json`,
  );
  const blocked = [...files, "blocks", "sealed", "jobs"].map(node.inDataDir);
  const missing = ["plans", "mount"].map(node.onDisk);
  let closers: (() => Promise<unknown>)[] = [];
  await node.restartAfter(async () => {
    for (const path of [...blocked, ...missing]) renameSync(path, `${path}.away`);
    for (const path of blocked) writeFileSync(path, "neither JSON nor a directory");
    closers = await Promise.all(node.ports.map(listenOn));
  });
  const expectProblem = (text: string) =>
    expect.poll(async () => (await node.problems()).join(), soon).toContain(text);
  for (const part of ["FOLDERS", "HOOKS", "SCHEDULES", "TOKENS"])
    await expectProblem(`${part}_UNREADABLE`);
  for (const part of ["SHARES", "SERVICE", "JOBS", "PORT"])
    await expectProblem(`${part}_UNAVAILABLE`);

  const restore = (path: string): void => {
    if (!path.endsWith(".json")) rmSync(path, { force: true });
    renameSync(`${path}.away`, path);
  };
  // Each of these uncovers another fault: the pins, and the folder's directory.
  const first = ["blocks", "folders.json"].map(node.inDataDir);
  first.forEach(restore);
  await expectProblem("SHARE_PIN_STALLED");
  await expectProblem("plans");
  for (const path of [...blocked, ...missing]) if (!first.includes(path)) restore(path);
  await Promise.all(closers.map((close) => close()));
  await node.expectAllWork();
});
