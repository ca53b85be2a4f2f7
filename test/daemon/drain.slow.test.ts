/** How a daemon stops while it has work: a connection to a service stays open through its own forward. */
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { dial, echo, tcpProgram } from "../features/programs/services/fixture.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { launchPair } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { configure } from "../features/files/shares/shared-files.ts";

/** A daemon with an open connection to a service, through its own forward. */
async function busyDaemon(): Promise<{ daemon: DaemonProcess; listen: string; client: Client }> {
  const daemon = await daemonOfTest({ dataDir: temporaryFolder() });
  const program = await tcpProgram(echo);
  onTestFinished(() => program.stop());
  await daemon.client.request("PUT /v1/services/{name}/exposure", {
    name: "echo",
    json: { tcp: program.address, allow: ["all"] },
  });
  const { listen } = await daemon.client.request("POST /v1/services/{name}/forwards", {
    name: "echo",
    json: { listen: "127.0.0.1:0" },
  });
  const client = await dial(listen);
  client.write("a");
  await until("the service answers", () => client.received === "a");
  return { daemon, listen, client };
}
type Client = Awaited<ReturnType<typeof dial>>;

test("down takes no new work, waits for a service connection, and says so", async () => {
  const { daemon, listen, client } = await busyDaemon();
  const { dataDir } = daemon.info;
  const down = coterie(["down", "--timeout", "40s"], { dataDir });
  await until("it waits", async () => {
    return (await daemon.client.request("GET /v1/shutdown")).waitingFor.length > 0;
  });
  const put = await coterie(["kv", "put", "too", "late"], { dataDir });
  expect(put).toMatchObject({ code: 1, err: expect.stringContaining("the daemon is stopping") });
  expect((await dial(listen)).over).toBe(true);
  client.write("b");
  await until("the open connection goes on", () => client.received === "ab");

  client.end();
  const { code, err } = await down;
  expect({ code, err }).toEqual({
    code: 0,
    err: expect.stringMatching(/^waiting for \d service connections?; Ctrl-C stops at once\n/),
  });
  expect(await daemon.ended).toEqual({ code: 0, signal: null });
});

test("down --now cuts the connection, also while another down waits", async () => {
  const { daemon, client } = await busyDaemon();
  const { dataDir } = daemon.info;
  const patient = coterie(["down", "--timeout", "40s"], { dataDir });
  await until("it waits", async () => {
    return (await daemon.client.request("GET /v1/shutdown")).waitingFor.length > 0;
  });
  expect((await coterie(["down", "--now"], { dataDir })).code).toBe(0);
  expect(await daemon.ended).toEqual({ code: 0, signal: null });
  expect((await patient).code).toBe(0);
  expect(client.over).toBe(true);
});

test("a member that is told to stop finishes the file that it sends", async () => {
  const folder = temporaryFolder();
  const { one, other } = await launchPair(folder);
  onTestFinished(async () => void (await Promise.all([one.kill(), other.kill()])));
  const [file, copy] = [join(folder, "file"), join(folder, "copy")];
  writeFileSync(file, randomBytes(6_000_000));
  const shared = await coterie(["share", "add", file, "--copies", "1"], {
    dataDir: one.info.dataDir,
  });
  expect(shared).toMatchObject({ code: 0 });
  await configure(one, "files.uploadRate", "2MiB");
  const get = coterie(["share", "get", "file", "--output", copy], { dataDir: other.info.dataDir });
  await until("it sends", async () => {
    return (await one.client.request("GET /v1/peers")).peers.some(
      ({ bytesOut }) => bytesOut > 100_000,
    );
  });
  one.askToStop();
  expect((await get).code).toBe(0);
  expect(await one.ended).toEqual({ code: 0, signal: null });
  expect(readFileSync(copy).equals(readFileSync(file))).toBe(true);
});
