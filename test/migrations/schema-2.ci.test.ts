import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { openStore } from "../../src/host/store/store.ts";
import { systemClock } from "../../src/host/system.ts";
import { migrateNode, otherSchemaOf } from "../../src/migrations/index.ts";
import { fromSchema2 } from "../../src/migrations/schema-2/step.ts";
import { openState } from "../../src/daemon/open-state.ts";
import { loadNode } from "../../src/daemon/setup.ts";
import { offlineDoctor } from "../../src/daemon/start-checks.ts";
import { DeletionCollector } from "../../src/state/deletions/deletion-collector.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { metaKeys } from "../../src/state/storage/metadata.ts";
import { ranks } from "../../src/trust/statement.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { unpack } from "../releases/fixture.ts";
import { openState as openTestState, register, testWriter } from "../../harness/state.ts";
import { codedError } from "../support/coded-error.ts";
import { memoryStore } from "../../harness/memory-store.ts";

function founder() {
  const paths = dataDirPaths(join(unpack("4c7cefb", "network"), "ann"));
  const migrate = async (): Promise<string> => {
    const lines: string[] = [];
    await migrateNode(paths.root, (line) => lines.push(line));
    return lines.join("\n");
  };
  return { ...paths, paths, migrate, file: join(paths.store, "data.mdb") };
}

const contentOf = (folder: string, names = ["network.json", "owner.key", "store/data.mdb"]) =>
  names.map((name) => readFileSync(join(folder, name), "latin1"));

test("a migration keeps the originals, lists the members with their tags, and runs once", async () => {
  const { root, originals, migrate } = founder();
  const before = contentOf(root);
  expect((await offlineDoctor(root)).checks).toContainEqual(
    expect.objectContaining({ detail: "has schema 2; the next start migrates it" }),
  );
  expect((await codedError(() => loadNode(root), "STORE_VERSION")).hint).toContain("coterie up");
  expect(await migrate()).toMatch(/12D3\w+ cat role=cat/);
  expect(contentOf(join(originals, "schema-2"))).toEqual(before);
  expect(await migrate()).toBe("");
});

test("a founder that was never started becomes the owner", async () => {
  const { root, store, migrate } = founder();
  rmSync(store, { recursive: true });
  await migrate();
  expect(await loadNode(root)).toMatchObject({
    grant: { rank: ranks.owner },
    rootKey: expect.anything(),
  });
});

test("a founder whose key is elsewhere is asked to put it back", async () => {
  const { ownerKey, migrate, paths } = founder();
  renameSync(ownerKey, `${ownerKey}.safe`);
  expect((await codedError(migrate, "BAD_DATA_DIR")).message).toContain("owner.key: it is missing");
  renameSync(`${ownerKey}.safe`, ownerKey);
  await migrate();
  expect(otherSchemaOf(paths)).toBeUndefined();
});

test("a store that was copied in part is refused, and a damaged entry is reported", async () => {
  const { file, originals, migrate } = founder();
  const whole = readFileSync(file, "latin1");
  for (const length of [8_192, whole.length >> 1]) {
    writeFileSync(file, whole.slice(0, length), "latin1");
    await codedError(migrate, "STORE_DAMAGED");
  }
  expect(existsSync(originals)).toBe(false);
  writeFileSync(file, whole.replaceAll("cat 1", "dog 1"), "latin1");
  expect(await migrate()).toContain("warning: the old store is damaged");
});

test("a quota that the state would exceed is raised", () => {
  const store = memoryStore();
  const state = openTestState(store);
  const entries = [register("large", "x".repeat(200_000))];
  state.author.write([{ namespace: "default", entries }], Date.now());
  const network = readFileSync(join(founder().root, "../ben/network.json"), "utf8");
  const configAfter = (config: string) => {
    const migration = fromSchema2.begin({
      store,
      state,
      identity: testWriter("a").identity,
      network: new Uint8Array(32),
    });
    return migration
      .finish(
        new Map([
          ["network.json", network],
          ["config.toml", config],
        ]),
      )
      .files.get("config.toml");
  };
  expect(configAfter('state.quota = "1MiB"')).toBe('state.quota = "1GiB"');
  expect(configAfter('state.quota = "2MiB"')).toBe('state.quota = "2MiB"');
});

test("registers in roster survive their authors, and old deletions stay for a grace period", async () => {
  const { root, migrate } = founder();
  const migratedMs = Date.now();
  await migrate();
  const { store, state } = openState(await loadNode(root));
  expect(getRegister(state, "roster-old", "cat")).toBeDefined();
  const entriesAt = (wallMs: number): number => {
    const clock = { ...systemClock, wallMs: () => wallMs };
    const collector = new DeletionCollector({
      clock,
      store,
      state,
      gracePeriodMs: () => 1_000,
      awaitedMembers: () => [],
      isOutdated: () => false,
      onCollected: () => undefined,
      onCommitResult: () => undefined,
    });
    collector.start();
    collector.stop();
    return stateHash(state).entries;
  };
  const { entries } = stateHash(state);
  expect(entriesAt(migratedMs + 999)).toBe(entries);
  expect(entriesAt(Date.now() + 1_000)).toBeLessThan(entries);
  await store.close();
});

test("formats of a later version are refused by name and left as they are", async () => {
  const { root, store: folder, network, migrate } = founder();
  await migrate();
  const store = openStore(folder);
  store.transaction((tx) => tx.put(metaKeys.schema, Uint8Array.of(0, 99)));
  await store.close();
  const node = await loadNode(root);
  writeFileSync(network, '{"format": 7}');
  const names = ["network.json", "store/data.db"];
  const before = contentOf(root, names);
  expect((await codedError(() => openState(node), "STORE_VERSION")).message).toContain(
    "schema version 99",
  );
  expect((await codedError(() => loadNode(root), "STORE_VERSION")).message).toContain(
    "format is 7",
  );
  expect(contentOf(root, names)).toEqual(before);
});
