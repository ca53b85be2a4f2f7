import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { dataDirPaths, type DataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import { writeNetwork } from "../../../src/host/data-dir/node-files.ts";
import { removePassphrase, setPassphrase, unlock } from "../../../src/host/data-dir/passphrase.ts";
import { initNode, leaveNetwork, loadNode } from "../../../src/daemon/setup.ts";
import { codedError } from "../../support/coded-error.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { slowTest } from "../../../harness/suite.ts";

const secretFiles = (paths: DataDirPaths) => [paths.identity, paths.network, paths.rootKey];
const isEncrypted = (path: string) =>
  readFileSync(path, "utf8").startsWith("coterie-encrypted-v1 ");

async function newNode(): Promise<DataDirPaths> {
  const paths = dataDirPaths(join(temporaryFolder(), "node"));
  await initNode({ dataDir: paths.root, name: "owl" });
  return paths;
}

test("the files are encrypted, and the node stays the same", async () => {
  const paths = await newNode();
  const before = await loadNode(paths.root);
  await setPassphrase(paths, "one");
  expect(secretFiles(paths).map(isEncrypted)).toEqual([true, true, true]);
  const { identity, network, rootKey } = await loadNode(paths.root);
  expect(identity.peer).toBe(before.identity.peer);
  expect(network).toEqual(before.network);
  expect(rootKey?.peer).toBe(before.rootKey?.peer);
  await removePassphrase(paths);
  expect(secretFiles(paths).map(isEncrypted)).toEqual([false, false, false]);
  expect((await loadNode(paths.root)).identity.peer).toBe(before.identity.peer);
});

slowTest("a changed passphrase replaces the old one", async () => {
  const paths = await newNode();
  await setPassphrase(paths, "one");
  await setPassphrase(paths, "two");
  await codedError(() => unlock(paths, "one"), "BAD_PASSPHRASE");
  await unlock(paths, "two");
});

slowTest(
  "an interruption leaves a node that works, and the next command completes the change",
  async () => {
    const paths = await newNode();
    const plain = secretFiles(paths).map((path) => readFileSync(path, "utf8"));
    await setPassphrase(paths, "one");
    const encrypted = secretFiles(paths).map((path) => readFileSync(path, "utf8"));
    const { peer } = (await loadNode(paths.root)).identity;
    // setting encrypts the files one by one, and removing decrypts them
    for (const done of [0, 1, 2]) {
      for (const [first, rest] of [
        [encrypted, plain],
        [plain, encrypted],
      ] as const) {
        for (const [at, path] of secretFiles(paths).entries()) {
          writeFileSync(path, (at < done ? first : rest)[at]!);
        }
        expect((await loadNode(paths.root)).identity.peer).toBe(peer);
      }
    }
    await setPassphrase(paths, "one");
    expect(secretFiles(paths).map(isEncrypted)).toEqual([true, true, true]);
  },
);

slowTest(
  "what a node with a passphrase writes is encrypted, also in its next network",
  async () => {
    const paths = await newNode();
    await setPassphrase(paths, "one");
    const { network, invitation } = await loadNode(paths.root);
    await writeNetwork(paths, { keys: network, grant: undefined, invitation });
    expect(isEncrypted(paths.network)).toBe(true);
    const { keptIn } = await leaveNetwork(paths.root);
    await initNode({ dataDir: paths.root });
    expect(secretFiles(paths).map(isEncrypted)).toEqual([true, true, true]);
    await unlock(dataDirPaths(keptIn), "one");
    expect((await loadNode(keptIn)).network).toEqual(network);
  },
);
