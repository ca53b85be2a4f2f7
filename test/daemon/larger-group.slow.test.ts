/** Groups of real daemons in which most members are not connected to each other. */
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import type { Client } from "../../src/client/client.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { Testnet } from "../support/testnet.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

type Member = { readonly name: string; readonly dataDir: string; readonly client: Client };

const size = 20;

const eventually = <T>(attempt: () => T | Promise<T>): Promise<T> =>
  vi.waitFor(attempt, { timeout: 180_000, interval: 1_000 });

async function run({ name, dataDir }: Member, line: string, ...paths: string[]): Promise<string> {
  const { code, out, err } = await runPiped([...line.split(" "), ...paths], dataDir);
  expect(code, `${name}: ${line}: ${out}${err}`).toBe(0);
  return out;
}

const untilPrints = (member: Member, line: string, wanted: string | RegExp): Promise<void> =>
  eventually(async () => expect(await run(member, line)).toMatch(wanted));

async function strangersOf(member: Member, among: readonly Member[]): Promise<Member[]> {
  const { peers } = await member.client.request("GET /v1/peers");
  return among.filter(
    (other) => other !== member && !peers.some(({ name }) => name === other.name),
  );
}

/** One of `from`, followed by `count` of `to` that are not its neighbours. */
function strangers(
  from: readonly Member[],
  to = from,
  count = 1,
): Promise<[Member, Member, ...Member[]]> {
  return eventually(async () => {
    for (const member of from) {
      const found = await strangersOf(member, to);
      if (found.length >= count) return [member, found[0]!, ...found.slice(1, count)];
    }
    throw new Error("these members are all neighbours");
  });
}

async function untilListed(
  observers: readonly Member[],
  listed: readonly Member[],
  status: string,
): Promise<void> {
  const wanted = listed.map(({ name }) => `${name} ${status}`);
  for (const { client } of observers) {
    await eventually(async () => {
      const { members } = await client.request("GET /v1/members");
      expect(members.map((each) => `${each.name} ${each.status}`)).toEqual(
        expect.arrayContaining(wanted),
      );
    });
  }
}

function writeRandom(path: string): string {
  const content = randomBytes(50_000).toString("hex");
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return content;
}

const untilHas = (path: string, content: string): Promise<void> =>
  eventually(() => expect(readFileSync(path, "utf8") === content, path).toBe(true));

describe("between members that were not neighbours", () => {
  const nat = Array.from({ length: size }, (_, at) =>
    at < 12 ? "none" : at < 18 ? "easy" : "hard",
  );
  const cleanUps: (() => unknown)[] = [];
  let refusal: string | undefined;
  let folder: string;
  let testnet: Testnet;
  let all: Member[];
  const behind = (kind: string): Member[] => all.filter((_, at) => nat[at] === kind);

  beforeAll(async () => {
    refusal = await namespacesRefusal();
    if (refusal !== undefined) return;
    folder = realpathSync(mkdtempSync(join(tmpdir(), "coterie-test-")));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    testnet = new Testnet(join(folder, "net"), {}, (cleanUp) => cleanUps.unshift(cleanUp));
    await testnet.json("up", "-n", String(size), "--nat", nat.join(), "--no-wait");
    all = testnet.live().map(({ node, client }) => ({ ...node, client }));
    await untilListed(all, all, "alive");
  });
  beforeEach(({ skip }) => skip(refusal !== undefined, refusal));
  afterAll(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
  });

  test.each([
    ["easy", "punched"],
    ["hard", "relayed"],
  ])("a connection from easy NAT to %s NAT is %s", async (kind, path) => {
    // a busy machine can miss the moment for a hole punch, so any pair will do
    await eventually(async () => {
      const [ann, bob] = await strangers(behind("easy"), behind(kind));
      const ping = async (): Promise<void> =>
        expect(await run(ann, `ping ${bob.name} -c1 --json`)).toContain(`"${path}"`);
      await vi.waitFor(ping, { timeout: 20_000, interval: 1_000 });
    });
  });

  test("sync waits for the other one's copy", async () => {
    const [ann, bob] = await strangers(all);
    await run(ann, "kv put greeting hello");
    await run(ann, `sync --with ${bob.name} --timeout 3m`);
    expect(await run(bob, "kv get greeting")).toMatch("hello");
  });

  test("the DHT finds the provider of a file by its id alone", async () => {
    const [ann, bob] = await strangers(all.toReversed());
    const content = writeRandom(join(folder, "photo"));
    const added = await run(ann, "share add --json --copies 1..1", join(folder, "photo"));
    // Without the share, no record names ann as a holder.
    await run(ann, "share pin photo");
    await run(ann, "share rm photo");
    await run(ann, `sync -n default --with ${bob.name} --timeout 3m`);
    const { root: id } = JSON.parse(added);
    expect((await eventually(() => run(bob, `share cat ${id}`))) === content).toBe(true);
  });

  test("a council decides and grants leases, and lacks no majority before it is asked", async () => {
    const [ann, ...voters] = await strangers(all.slice(1), all, 3);
    await eventually(() =>
      run(all[0]!, `council create main --voters ${voters.map(({ name }) => name).join()}`),
    );
    await eventually(async () =>
      expect((await ann.client.request("GET /v1/status")).council).toEqual({
        count: 1,
        problems: [],
      }),
    );
    await eventually(() => run(ann, "cas put leader ann"));
    await untilPrints(voters[0], "cas get leader", "ann");
    await run(ann, "lease run job --", process.execPath, "-e", "");
  });

  test("a private namespace replicates in both directions", async () => {
    const [ann, bob] = await strangers(all.slice(2));
    await run(ann, `namespace create @pay --write ${bob.name}`);
    await run(ann, "kv put -n @pay ann 100");
    await eventually(() => run(bob, "namespace join @pay"));
    await untilPrints(bob, "kv get -n @pay ann", "100");
    await run(bob, "kv put -n @pay bob 200");
    await untilPrints(ann, "kv get -n @pay bob", "200");
  });

  test("requests for a sharded namespace reach its holders", async () => {
    await run(all[0]!, "namespace create @load --write all --copies 2");
    const holders = await eventually(async () => {
      const shown = await all[0]!.client.request("GET /v1/namespaces/{ns}", { ns: "@load" });
      expect(shown.holders).toMatchObject([{ ready: true }, { ready: true }]);
      return all.filter((member) => shown.holders.some(({ name }) => name === member.name));
    });
    const [ann] = await strangers(all, holders, 2);
    await eventually(() => run(ann, "kv put -n @load ann 0.4"));
    for (const holder of holders) await untilPrints(holder, "kv get -n @load ann", "0.4");
  });

  test("a laptop that wakes with a new address catches up, and is found there", async () => {
    const [laptop, ann] = await strangers(behind("none").toReversed(), all);
    const index = String(all.indexOf(laptop));
    await testnet.json("sleep", index);
    await run(ann, "kv put written meanwhile");
    await untilPrints(ann, "members", new RegExp(`${laptop.name}\\s.*(offline|failed)`));
    await testnet.json("roam", index);
    await testnet.json("resume", index);
    await untilPrints(laptop, "kv get written", "meanwhile");
    await untilListed(all, [laptop], "alive");
    const [bob] = await strangers(all, [laptop]);
    await run(bob, `sync -n default --with ${laptop.name} --timeout 3m`);
  });

  test("a folder that all hold makes no full mesh, and carries a file that no neighbour takes", async () => {
    const pathOn = ({ name }: Member, ...path: string[]): string => join(folder, name, ...path);
    const [ann] = await strangers(all.slice(3), all, 9);
    const forAll = writeRandom(pathOn(ann, "common", "file"));
    await run(ann, "folder add --name notes --write all", pathOn(ann));
    for (const member of all.filter((each) => each !== ann)) {
      await untilPrints(member, "folder ls", "notes");
      await run(member, `folder join --only common --only ${member.name} notes`, pathOn(member));
    }
    for (const member of all) await untilHas(pathOn(member, "common", "file"), forAll);
    await eventually(async () => {
      const unconnected = await Promise.all(all.map((member) => strangersOf(member, all)));
      expect(unconnected.flat().length / size).toBeGreaterThan(4);
    });
    const [, bob] = await strangers([ann], all, 2);
    await untilHas(pathOn(bob, bob.name, "file"), writeRandom(pathOn(ann, bob.name, "file")));
    await untilPrints(ann, "folder ls", "up to date with neighbours");
  });

  test("status finds no problem, and status --all hears from everybody", async () => {
    const [ann] = await strangers(all, all, 3);
    await eventually(async () => {
      expect(await ann.client.request("GET /v1/health")).toMatchObject({
        healthy: true,
        problems: [{ code: "FAULTS_ENABLED" }],
      });
    });
    await untilPrints(ann, "status --all --check", `All ${size} members are healthy`);
  });
});
