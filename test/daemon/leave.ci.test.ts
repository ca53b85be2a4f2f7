import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { peerIdOf } from "../../src/core/ids.ts";
import { encodeTicket } from "../../src/core/ticket.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { systemClock, systemRandom } from "../../src/host/system.ts";
import { openStore } from "../../src/host/store/store.ts";
import {
  configSet,
  ensureNode,
  joinNode,
  leaveNetwork,
  loadNode,
  readConfig,
} from "../../src/daemon/setup.ts";
import { isUnused } from "../../src/daemon/leave.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { readNetwork } from "../../src/host/data-dir/node-files.ts";
import { State } from "../../src/state/state.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { unpack } from "../releases/fixture.ts";
import { openState, register, wallMs } from "../../harness/state.ts";
import { startChild } from "../support/child-process.ts";
import { codedError } from "../support/coded-error.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const newDir = (): string => join(temporaryFolder(), "node");
const key = (fill: number): Uint8Array => new Uint8Array(32).fill(fill);
const far = { id: key(9), name: "far", secret: key(8), epoch: 1 };
const ticket = encodeTicket({
  network: far,
  invitation: key(5),
  addresses: [`/ip4/192.0.2.1/tcp/4001/p2p/${peerIdOf(key(1))}`],
});

/** Writes registers (undefined deletes) into the store of a node, as its daemon would. */
async function write(dataDir: string, namespace: string, keys: Record<string, string | undefined>) {
  const { paths, identity, network } = await loadNode(dataDir);
  const store = openStore(paths.store);
  const deps = { store, identity, network: network.id, random: systemRandom, origin: "" };
  const entries = Object.entries(keys).map(([name, text]) =>
    registerEntry(
      name,
      text === undefined ? undefined : { kind: "text", bytes: Buffer.from(text) },
    ),
  );
  new StateWithHistory(deps).author.write([{ namespace, entries }], systemClock.wallMs());
  await store.close();
}

/** A node whose daemon has run once. */
async function startedNode(): Promise<{ dataDir: string; peer: string }> {
  const dataDir = newDir();
  const { peer } = (await ensureNode({ dataDir, name: "owl" })).node.identity;
  await write(dataDir, "sys", { [`members/${peer}`]: "{}", [`members/${peer}/files`]: "{}" });
  mkdirSync(join(dataDir, "blocks"));
  writeFileSync(join(dataDir, "blocks/00000001.pack"), "");
  return { dataDir, peer };
}

describe("joining by a ticket", () => {
  test("replaces the network that the first start created, and keeps it", async () => {
    const { dataDir, peer } = await startedNode();
    const { network, left } = await joinNode({ dataDir, ticket });
    expect([network.name, left?.name]).toEqual(["far", "owl"]);
    expect((await loadNode(dataDir)).network.id).toEqual(far.id);
    expect((await loadNode(left!.keptIn)).identity.peer).toBe(peer);
    expect((await readConfig(dataDir)).config.node.name).toBe("owl");
  });

  const uses: Record<string, (dataDir: string, peer: string) => unknown> = {
    "a key": (dataDir) => write(dataDir, "default", { k: "v" }),
    "a deleted key": (dataDir) => write(dataDir, "default", { k: undefined }),
    "another member": (dataDir) => write(dataDir, "sys", { [`members/${peerIdOf(key(2))}`]: "{}" }),
    "a member whose name begins alike": (dataDir, peer) =>
      write(dataDir, "sys", { [`members/${peer}x`]: "{}" }),
    "a key that is named like this member": (dataDir, peer) =>
      write(dataDir, "default", { [`members/${peer}`]: "v" }),
    "a key after many entries about this member": async (dataDir, peer) => {
      const own = Array.from({ length: 16 }, (_, index) => [`members/${peer}/${index}`, "{}"]);
      await write(dataDir, "sys", Object.fromEntries(own));
      await write(dataDir, "default", { k: "v" });
    },
    "a private namespace": (dataDir) => mkdirSync(join(dataDir, "scopes")),
    "a service": (dataDir) => writeFileSync(join(dataDir, "services.json"), "{}"),
    "a hook": (dataDir) => writeFileSync(join(dataDir, "hooks.json"), "{}"),
    "a schedule": (dataDir) => writeFileSync(join(dataDir, "schedules.json"), "{}"),
    "a token": (dataDir) => writeFileSync(join(dataDir, "tokens.json"), "{}"),
    "lent something": (dataDir) => writeFileSync(join(dataDir, "lending.json"), "{}"),
    "a file": (dataDir) => writeFileSync(join(dataDir, "blocks/00000001.pack"), "bytes"),
  };
  test.each(Object.keys(uses))("is refused if the network has %s", async (what) => {
    const { dataDir, peer } = await startedNode();
    await uses[what]?.(dataDir, peer);
    const names = readdirSync(dataDir);
    const error = await codedError(() => joinNode({ dataDir, ticket }), "ALREADY_INITIALISED");
    expect(error.hint).toContain("coterie leave");
    expect(readdirSync(dataDir)).toEqual(names);
    await leaveNetwork(dataDir);
    expect((await joinNode({ dataDir, ticket })).network.name).toBe("far");
  });

  test("is refused to a node that joined its network by a ticket", async () => {
    const dataDir = newDir();
    await joinNode({ dataDir, ticket });
    const other = encodeTicket({
      network: { ...far, id: key(7) },
      invitation: key(5),
      addresses: [],
    });
    await codedError(() => joinNode({ dataDir, ticket: other }), "ALREADY_INITIALISED");
  });
});

describe("a network is unused", () => {
  const check = async (dataDir: string, running?: State): Promise<boolean> => {
    const paths = dataDirPaths(dataDir);
    return isUnused(paths, (await readNetwork(paths))!.keys, running);
  };

  test("before the first start, which the check does not make up for", async () => {
    const dataDir = newDir();
    const { peer } = (await ensureNode({ dataDir })).node.identity;
    expect([await check(dataDir), existsSync(join(dataDir, "store"))]).toEqual([true, false]);
    await write(dataDir, "sys", { [`members/${peer}`]: "{}" });
    expect(await check(dataDir)).toBe(true);
    rmSync(join(dataDir, "identity.key"));
    expect(await check(dataDir), "nobody can tell whose entries these are").toBe(false);
  });

  test("with its founder's grant, but not with a second one", async () => {
    const { dataDir } = await startedNode();
    const withStatements = (length: number): State => {
      const changes = Array.from({ length }, () => ({ keyRef: { namespace: "roster", key: "" } }));
      return { feedPage: () => ({ changes, isLast: true }) } as unknown as State;
    };
    expect(await check(dataDir, withStatements(1))).toBe(true);
    expect(await check(dataDir, withStatements(2))).toBe(false);
  });

  test("only if no put waits to be signed, as on a full disk", async () => {
    const { dataDir } = await startedNode();
    const state = openState(memoryStore());
    state.author.writeUnsigned("default", register("k", "v"), wallMs);
    state.author.tryCloseBatch = () => undefined;
    expect(await check(dataDir, state)).toBe(false);
  });

  test("only if a store in an earlier format has no keys either", async () => {
    const paths = dataDirPaths(join(unpack("94175fe", "network"), "ann"));
    const { blocks, hooks, lending, schedules, scopes, services, tokens } = paths;
    for (const path of [blocks, hooks, lending, schedules, scopes, services, tokens])
      rmSync(path, { recursive: true, force: true });
    expect(await check(paths.root)).toBe(false);
    expect(existsSync(join(paths.originals, "schema-4"))).toBe(true);
  });
});

describe("leaving a network", () => {
  test("keeps a complete node in a folder, and only the settings in place", async () => {
    const { dataDir, peer } = await startedNode();
    await write(dataDir, "default", { k: "v" });
    await configSet(dataDir, "labels.role", "db");
    writeFileSync(join(dataDir, "services.json"), "{}");
    const before = readdirSync(dataDir).filter((name) => !name.endsWith("lock"));
    const { name, keptIn } = await leaveNetwork(dataDir);
    expect(name).toBe("owl");
    expect(readdirSync(dataDir)).toEqual(["config.lock", "config.toml", "left", "lock"]);
    expect(readdirSync(keptIn)).toEqual(before);
    expect((await loadNode(keptIn)).identity.peer).toBe(peer);
    expect((await readConfig(dataDir)).config.labels).toEqual({ role: "db" });
    await codedError(() => leaveNetwork(dataDir), "NOT_INITIALISED");
    expect((await ensureNode({ dataDir })).node.identity.peer).not.toBe(peer);
  });

  test("interrupted after any file, is completed before the directory becomes another node", async () => {
    const { dataDir: whole } = await startedNode();
    const { keptIn } = await leaveNetwork(whole);
    const order = ["network.json", "identity.key", "root.key", "bootstrap.json", "store", "blocks"];
    for (let moved = 1; moved <= order.length; moved++) {
      const { dataDir, peer } = await startedNode();
      mkdirSync(join(dataDir, "leaving"), { mode: 0o700 });
      for (const file of order.slice(0, moved)) {
        renameSync(join(dataDir, file), join(dataDir, "leaving", file));
      }
      const { node, created } = await ensureNode({ dataDir });
      expect([created, node.identity.peer === peer]).toEqual([true, false]);
      const [folder = ""] = readdirSync(join(dataDir, "left"));
      const kept = join(dataDir, "left", folder);
      expect(readdirSync(kept)).toEqual(readdirSync(keptIn));
      expect((await loadNode(kept)).identity.peer).toBe(peer);
    }
  });

  test("interrupted before the first file, has not happened", async () => {
    const { dataDir, peer } = await startedNode();
    mkdirSync(join(dataDir, "leaving"), { mode: 0o700 });
    expect((await ensureNode({ dataDir, name: "eagle" })).node.identity.peer).toBe(peer);
  });

  test("is possible for a damaged node, and before a removed network.json can do harm", async () => {
    const { dataDir, peer } = await startedNode();
    writeFileSync(join(dataDir, "network.json"), "rubbish");
    expect((await leaveNetwork(dataDir)).name).toBe("unknown");
    const removed = await startedNode();
    rmSync(join(removed.dataDir, "network.json"));
    expect((await ensureNode(removed)).node.identity.peer).not.toBe(peer);
    expect(existsSync(join(removed.dataDir, "store"))).toBe(false);
  });

  test("waits until no daemon runs", async () => {
    const { dataDir } = await startedNode();
    const daemon = startChild("host/data-dir/lock-child.ts", [dataDir]);
    daemon.say("go");
    await daemon.line((line) => line === "held");
    const { hint } = await codedError(() => leaveNetwork(dataDir), "ALREADY_RUNNING");
    expect(hint).toContain("coterie down");
  });
});

test("a name given at a start is kept by later ones", async () => {
  const dataDir = newDir();
  await ensureNode({ dataDir });
  await ensureNode({ dataDir, name: "porch" });
  await ensureNode({ dataDir });
  expect((await readConfig(dataDir)).config.node.name).toBe("porch");
  expect(readFileSync(join(dataDir, "config.toml"), "utf8")).toContain('name = "porch"');
});
