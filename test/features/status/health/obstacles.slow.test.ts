/** The member that has an obstacle reports it in every verdict, until the cause is gone. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { damagedStorePrefix } from "../../../../src/host/data-dir/data-dir.ts";
import { noSmallDisk, smallDisk } from "../../../daemon/small-disk.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import type { DaemonProcess } from "../../../../harness/daemon-process.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { joinFolder } from "../../../../harness/folder-of-test.ts";

skipAllFor(noSmallDisk());
vi.setConfig({ testTimeout: 300_000 });

async function run({ info }: DaemonProcess, command: string, ...rest: string[]): Promise<string> {
  const { code, out, err } = await runPiped([...command.split(" "), ...rest], info.dataDir);
  return `${code} ${out}${err}`;
}
const soon = { timeout: 90_000, interval: 500 };
const eventually = (...call: Parameters<typeof run>) => expect.poll(() => run(...call), soon);

test("a folder on a full second disk fails all checks until there is room", async () => {
  const home = temporaryFolder();
  const disk = await smallDisk();
  const ann = await daemonOfTest({ dataDir: join(home, "ann") });
  const words = ["--name", "nas", ...(await joining(ann))];
  const nas = await daemonOfTest({ ...disk, dataDir: join(home, "nas"), words });
  mkdirSync(join(home, "photos"));
  expect(await run(ann, "folder add", join(home, "photos"))).toMatch(/^0/);
  await joinFolder(nas, "photos", disk.dataDir);
  await eventually(ann, "sync").toMatch(/^0/);
  disk.fill();
  writeFileSync(join(home, "photos", "new"), Buffer.alloc(100_000, 1));
  await eventually(nas, "folder status photos").toContain("the disk is full");
  expect(await run(nas, "status --check")).toMatch(/^1 .*disk is full.*free space/s);
  expect(await run(nas, "doctor")).toMatch(/^1 .*disk is full/s);
  await eventually(ann, "status --all --check").toMatch(/^1 .*nas: folder photos: .*disk is full/s);
  disk.free();
  await eventually(ann, "status --all --check").toMatch(/^0/);
});

test("status warns of a service that is down, unusable lending settings and a repaired store", async () => {
  const dataDir = join(temporaryFolder(), "node");
  await (await daemonOfTest({ dataDir })).kill();
  writeFileSync(join(dataDir, "lending.json"), "{");
  const node = await daemonOfTest({ dataDir });
  writeFileSync(join(dataDir, "store", `${damagedStorePrefix}1`), "");
  let status = 500;
  const server = createServer((_request, response) => response.writeHead(status).end());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  expect(
    await run(node, `service expose wiki --tcp 127.0.0.1:${port} --allow all --health http:/`),
  ).toMatch(/^0/);
  expect(await run(node, "status --json")).toMatch(/JOBS_UNAVAILABLE.*STORE_REPAIRED/s);
  await eventually(node, "status --check").toMatch(/^0 .*service wiki fails its health check/s);
  status = 200;
  await eventually(node, "status").not.toContain("health check");
});
