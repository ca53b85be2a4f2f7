/** What `coterie sync` promises for shares, with real daemons. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { bytesOf, MiB } from "../../../../harness/shares/fixture.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import type { DaemonProcess } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { configure, hashOf, resultOf } from "./shared-files.ts";

vi.setConfig({ testTimeout: 300_000 });

const run = ({ info }: DaemonProcess, ...words: string[]) =>
  coterie(words, { dataDir: info.dataDir });

async function pair() {
  const folder = temporaryFolder();
  const start = (name: string, words: string[] = []) =>
    daemonOfTest({
      dataDir: join(folder, name),
      words: ["--name", name, "--enable-faults", ...words],
    });
  const laptop = await start("laptop");
  const nas = await start("nas", await joining(laptop));
  await connected(laptop, nas);
  const path = join(folder, "film");
  writeFileSync(path, bytesOf(1, 8 * MiB));
  const share = () => resultOf(laptop.client.stream("POST /v1/shares", { query: { path } }));
  return { laptop, nas, path, start, share };
}

test("sync times out in a partition; once it succeeds, a share survives the loss of the node and a crash of the other", async () => {
  const { laptop, nas, path, start, share } = await pair();
  const block = (blockedPeers: string[]) =>
    laptop.client.request("PUT /v1/faults", { json: { blockedPeers } });
  await block([nas.info.peerId]);
  await share();
  const cut = await run(laptop, "sync", "--timeout", "1s");
  expect(cut.code).toBe(4);
  expect(cut.out + cut.err).toContain("film");

  await block([]);
  expect(await run(laptop, "sync")).toMatchObject({ code: 0 });
  await Promise.all([nas.kill(), laptop.kill()]);
  rmSync(laptop.info.dataDir, { recursive: true });
  expect(await run(await start("nas"), "share", "get", "film", "-o", `${path}.got`)).toMatchObject({
    code: 0,
  });
  expect(hashOf(`${path}.got`)).toBe(hashOf(path));
});

test("a member that has lost its packs, or cannot open them, does not count until it has repaired them", async () => {
  const { laptop, nas, start, share } = await pair();
  await share();
  expect(await run(laptop, "sync")).toMatchObject({ code: 0 });
  const blocks = join(nas.info.dataDir, "blocks");
  const expectRefusal = async (reason: string): Promise<DaemonProcess> => {
    const again = await start("nas");
    await connected(laptop, again);
    const sync = async () => JSON.stringify(await run(laptop, "sync", "--json", "--timeout", "1s"));
    await expect.poll(sync, { timeout: 30_000 }).toContain(reason);
    return again;
  };
  await nas.kill();
  rmSync(blocks, { recursive: true });
  await configure(laptop, "files.uploadRate", "100KiB");
  const damaged = await expectRefusal("its copy is damaged");
  const status = async () => (await run(damaged, "status")).out;
  expect(await status()).toContain("copy of film is damaged");
  await configure(laptop, "files.uploadRate", "0");
  await expect.poll(status, { timeout: 90_000 }).not.toContain("is damaged");
  expect(await run(damaged, "share", "verify")).toMatchObject({ code: 0 });
  await damaged.kill();
  rmSync(blocks, { recursive: true });
  writeFileSync(blocks, "");
  const broken = await expectRefusal("the block store could not be opened");
  expect(await run(broken, "sync", "--timeout", "1s")).toMatchObject({ code: 4 });
});
