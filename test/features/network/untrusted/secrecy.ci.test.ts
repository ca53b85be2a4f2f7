/** Two laptops without a port use every feature through an untrusted server, which must learn nothing. */
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { CID } from "multiformats/cid";
import { expect, onTestFinished, test } from "vitest";
import { openNode } from "../../../../src/daemon/daemon.ts";
import { builtInFeatures } from "../../../../src/features/index.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";
import { soon } from "../../../support/named-daemons.ts";
import { allAnswers, foundIn, namesAndContents, secret } from "../../../support/planted-secrets.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup } from "../../files/keepers/group.ts";

/** These take no data from users, or have it only on the node itself. */
const withoutData = ["admin", "member-health", "members", "metrics", "notices", "public-dht"];
/** These store nothing. They carry the secrets of files and of logs. */
const carriers = ["block transfer", "document rooms"];
const local = ["backup", "ui", "untrusted", "usage", "web"];

const withoutPort = {
  "network.listen": [],
  "network.mdns": false,
  "network.portMapping": false,
  "network.rendezvousPort": false,
};

/** The server's process writes a snapshot of its heap when it gets SIGUSR2. */
function withHeapSnapshot(path: string): string[] {
  const script = `import { writeHeapSnapshot } from "node:v8"; import { renameSync } from "node:fs";
    process.on("SIGUSR2", () => renameSync(writeHeapSnapshot(process.env.HEAP + ".part"), process.env.HEAP));`;
  const option = `--import=data:text/javascript,${encodeURIComponent(script)}`;
  return ["env", `HEAP=${path}`, `NODE_OPTIONS=${option}`];
}

async function relayedPair() {
  const group = await keeperGroup(["ann", "bob"]);
  const { folder, run, stop, untilPrints } = group;
  for (const name of ["ann", "bob", "vps"]) await stop(name);
  const through = withHeapSnapshot(join(folder, "heap"));
  const vps = await daemonOfTest({ dataDir: join(folder, "vps"), through });
  await run("vps", "logs --set-level trace");
  const laptops = [];
  for (const name of ["ann", "bob"]) {
    const node = await openNode({ dataDir: join(folder, name), settings: withoutPort });
    onTestFinished(() => node.stop());
    await node.client.request("POST /v1/dial", { json: { addresses: vps.info.addresses } });
    laptops.push(node);
  }
  await untilPrints("ann", "--json ping bob -c1", /"path":"relayed".*"name":"vps"/);
  return { ...group, laptops, vps };
}

type Pair = Awaited<ReturnType<typeof relayedPair>>;

/** Each use plants its secret on ann, and waits until bob has it. */
function usesOf({ folder, laptops, run, untilPrints }: Pair) {
  const passes = async (line: string, read: string, planted: string): Promise<void> => {
    await run("ann", line);
    await untilPrints("bob", read, planted);
  };
  const at = (...parts: string[]): string => join(folder, ...parts);
  const append = nodeCommand("fs.appendFileSync(process.argv[1], fs.readFileSync(0))");
  const untilFileHas = (path: string, planted: string) =>
    expect.poll(() => existsSync(path) && readFileSync(path, "utf8"), soon).toContain(planted);
  return {
    kv: (s: string) => passes(`kv put -n n${s} ${s} ${s} --copies 1`, `kv ls -n n${s}`, s),
    counters: (s: string) => passes(`counter add ${s} 1`, "counter ls", s),
    sets: (s: string) => passes(`set add fruits ${s}`, "set ls fruits", s),
    records: (s: string) => passes(`record set task title=${s}`, "record get task", s),
    async logs(s: string) {
      await passes(`log append diary ${s}`, "log tail diary", s);
      const room = { ns: "default", key: s, signal: AbortSignal.timeout(30_000) };
      for await (const { seat } of laptops[0]!.client.stream("GET /v1/room/{ns}/{key}", room)) {
        const json = { seat: seat!, client: 1, clock: 1, state: { name: s } };
        await laptops[0]!.client.request("PUT /v1/room/{ns}/{key}", { ...room, json });
        break;
      }
    },
    async documents(s: string) {
      write(at("texts"), { "notes.md": s });
      await passes(`doc edit notes ${at("texts", "notes.md")}`, "doc get notes", s);
    },
    async erasures(s: string) {
      for (const line of [`kv put ${s} first`, `kv put ${s} second`]) await run("ann", line);
      await passes(`kv undo ${s}`, `kv get ${s}`, "first");
    },
    async export(s: string) {
      await run("ann", "export -n default", at("all.jsonl"));
      await passes(
        `import ${at("all.jsonl")} -n default --into n${s}`,
        `set ls -n n${s}`,
        "fruits",
      );
    },
    async trace(s: string) {
      await passes(`kv put ${s} yes`, `kv get ${s}`, "yes");
      expect(JSON.parse(await run("ann", `trace ${s} --json`)).reached).toBe(1);
    },
    async events(s: string) {
      await run("bob", `on event --topic t${s} --`, ...append, at("heard"));
      const publish = async () => (
        await run("ann", `event publish t${s} ${s}`),
        existsSync(at("heard"))
      );
      await expect.poll(publish, soon).toBe(true);
      await untilFileHas(at("heard"), s);
    },
    async questions(s: string) {
      for (const name of ["ann", "bob"]) await run(name, `on question --topic q${s} -- echo ${s}`);
      expect(await run("ann", `event ask q${s} ${s} --timeout 30s`)).toContain(`bob\t${s}`);
    },
    async hooks(s: string) {
      await run("bob", "on change --prefix web/ --", ...append, at("seen"));
      await run("ann", `kv put web/port ${s}`);
      await untilFileHas(at("seen"), s);
    },
    async namespaces(s: string) {
      await passes("namespace create @pay --write all", "namespace ls", "@pay");
      await run("bob", "namespace join @pay");
      await passes(`kv put -n @pay ${s} ${s}`, "kv ls -n @pay", s);
    },
    async files(s: string) {
      write(at(s), { [s]: s });
      await passes(`share add --copies 2 ${at(s)}`, "share ls", s);
      await run("bob", `share get ${s} -o`, at("copy"));
    },
    async folders(s: string) {
      write(at("notes"), { [s]: s });
      await passes(`folder add ${at("notes")}`, "folder ls", "notes");
      await run("bob", "folder join notes", at("joined"));
      await expect.poll(() => treeOf(at("joined")), soon).toEqual({ [s]: s });
    },
    async keepers(s: string) {
      for (const name of ["notes", "@pay"]) await run("ann", `keeper add ${name} vps`);
      write(at("notes"), { kept: s });
      await run("ann", "sync --folder notes --with vps");
    },
    async council(s: string) {
      await run("ann", "council create main --voters ann,bob");
      await passes(`cas put ${s} ${s}`, `cas get ${s}`, s);
      await run("bob", `lease acquire l${s}`);
    },
    async schedules(s: string) {
      for (const name of ["ann", "bob"])
        await run(name, `schedule add s${s} --every 1h -- echo ${s}`);
      await untilPrints("bob", "schedule ls", s);
    },
    async services(s: string) {
      const server = createServer((_request, response) => response.end(s));
      onTestFinished(() => void server.close());
      await once(server.listen(0, "127.0.0.1"), "listening");
      const { port } = server.address() as AddressInfo;
      await passes(`service expose s${s} --tcp ${port} --allow all`, "service ls", s);
      const forward = await run("bob", `service forward s${s} --listen 127.0.0.1:0 --json`);
      const url = `http://${/127\.0\.0\.1:[1-9]\d*/.exec(forward)![0]}`;
      await expect.poll(async () => (await fetch(url)).text(), soon).toBe(s);
    },
    async jobs(s: string) {
      write(at("input"), { file: s });
      await run("bob", "lend --to ann --when always --unsandboxed ann");
      expect(await run("ann", `run --on bob --in ${at("input", "file")} -- cat file`)).toBe(s);
    },
    async sync(s: string) {
      await run("ann", `kv put synced ${s}`);
      expect(await run("ann", "sync --with bob")).toContain("Synced.");
    },
  };
}

test("a secret of each feature reaches the other laptop, and nothing on the server", async () => {
  const pair = await relayedPair();
  const { folder, run, vps } = pair;
  const uses = usesOf(pair);
  expect([...Object.keys(uses), ...withoutData, ...local, ...carriers].toSorted()).toEqual(
    builtInFeatures.map(({ name }) => name).toSorted(),
  );
  const planted: Record<string, string | Uint8Array> = {};
  for (const [feature, use] of Object.entries(uses)) await use((planted[feature] = secret()));
  const [cid] = /baf\w{50,}/.exec(await run("ann", "share ls --json"))!;
  const hash = CID.parse(cid).multihash.digest;
  const all = { ...planted, cid, hash };
  for (const name of ["ann", "bob", "vps"]) {
    const { problems } = JSON.parse(await run(name, "status --check --json"));
    expect(problems, name).toEqual([]);
  }

  const answers = await allAnswers(vps.info.socketPath, {
    ns: ["@pay", "sys", "default", "shares"],
  });
  vps.signal("SIGUSR2");
  await expect.poll(() => existsSync(join(folder, "heap")), soon).toBe(true);
  const heap = readFileSync(join(folder, "heap"));
  expect(foundIn([heap], { name: pair.laptops[0]!.info.peerId })).toEqual(["name"]);
  vps.askToStop();
  await vps.ended;
  const log = Buffer.from(JSON.stringify(vps.log()));
  expect(foundIn([...namesAndContents(join(folder, "vps")), log, heap, ...answers], all)).toEqual(
    [],
  );
  await pair.laptops[1]!.stop();
  const onBob = ["bob", "joined", "heard"].flatMap((name) =>
    name === "heard" ? readFileSync(join(folder, name)) : namesAndContents(join(folder, name)),
  );
  expect(foundIn(onBob, planted)).toEqual(Object.keys(planted));
}, 180_000);
