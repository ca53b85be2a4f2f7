/** Verdicts of real daemons. The tests build on one another. */
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { connected, joining } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
const soon = { timeout: 40_000, interval: 200 };
const daemons: DaemonProcess[] = [];
let ann: DaemonProcess, nas: DaemonProcess, guest: DaemonProcess;

async function launch(name: string): Promise<DaemonProcess> {
  const words = ["--name", name, "--enable-faults", ...(daemons[0] ? await joining(ann) : [])];
  const daemon = await launchDaemon({ dataDir: join(folder, name), words });
  daemons.push(daemon);
  for (const other of daemons.slice(0, -1)) await connected(other, daemon);
  return daemon;
}

beforeAll(async () => {
  ann = await launch("ann");
  nas = await launch("nas");
  guest = await launch("guest");
});
afterAll(async () => {
  await Promise.all(daemons.map((daemon) => daemon.kill()));
  rmSync(folder, { recursive: true });
});

/** Resolves with the exit code and the output, as in `0 Both members agree.` */
async function run({ info }: DaemonProcess, command: string, ...paths: string[]): Promise<string> {
  const { code, out, err } = await runPiped([...command.split(" "), ...paths], info.dataDir);
  return `${code} ${out}${err}`;
}
const eventually = (...call: Parameters<typeof run>) => expect.poll(() => run(...call), soon);
const allAgree = () => eventually(ann, "status --check").toMatch(/^0 All 3 members agree\./);

async function cutOffAnn(stall: boolean): Promise<void> {
  const json = { blockedPeers: [], links: [{ peerId: ann.info.peerId, stall }] };
  await Promise.all([nas, guest].map(({ client }) => client.request("PUT /v1/faults", { json })));
}

test("doctor shortens addresses on a terminal only", async () => {
  const { out } = await runOnTerminal(["doctor", "--all"], ann.info.dataDir);
  expect(out).toContain("/ip4/");
  expect(out).not.toContain("/p2p/");
  expect(await run(ann, "doctor --all")).toContain(`/p2p/${ann.info.peerId}`);
});

test("a put on a cut link is only on this machine, which stays healthy", async () => {
  await allAgree();
  expect(await run(ann, "status --all --check")).toMatch(/^0 All 3 members are healthy\./);
  await cutOffAnn(true);
  await run(ann, "kv put k v");
  const [verdict, group] = await Promise.all([
    run(ann, "status --check"),
    ann.client.request("GET /v1/health/members", { query: { member: "nas", timeoutMs: 200 } }),
  ]);
  await cutOffAnn(false);
  expect(verdict).toMatch(/^0 .*some data is only on this machine/);
  expect(verdict).toMatch(/Only on this machine: \d changes? of public state/);
  expect(verdict).not.toContain("agree");
  expect(group).toMatchObject({ healthy: false, summary: "nas does not answer." });
  await allAgree();
});

test("members do not agree while a file has no other copy", async () => {
  mkdirSync(join(folder, "wages"));
  expect(await run(ann, "folder add --write nas", join(folder, "wages"))).toMatch(/^0/);
  await eventually(nas, "folder join wages", join(folder, "disk")).toMatch(/^0/);
  await allAgree();
  const limit = async (rate: string) => {
    for (const command of [`config set files.uploadRate ${rate}`, "config reload"])
      expect(await run(ann, command)).toMatch(/^0/);
  };
  await limit("100KiB");
  writeFileSync(join(folder, "wages", "big"), randomBytes(40 * 2 ** 20));
  expect(await run(ann, "status --check")).not.toContain("agree");
  // The chunks that have arrived do not count.
  await eventually(ann, "status").toMatch(
    /Only on this machine: .*\((3\d|40)\.\d MiB\) of folder wages/,
  );
  const { verdict } = JSON.parse((await run(ann, "status --json")).slice(2));
  expect(verdict).toMatchObject({ healthy: true, summary: expect.not.stringContaining("agree") });
  await expect
    .poll(async () => (await ann.client.request("GET /v1/health")).copies?.members, soon)
    .toContainEqual(expect.objectContaining({ name: "nas", state: "behind" }));
  const metrics = (await ann.client.requestBytes("GET /v1/metrics")).bytes.toString();
  expect(metrics).toMatch(/^coterie_only_here_bytes [34]\d{7}$/m);
  expect(metrics).not.toContain("wages");
  await limit("0");
  await allAgree();
});

test("a stopped folder fails the check, also from afar, where only its members learn its name", async () => {
  renameSync(join(folder, "disk"), join(folder, "unmounted"));
  await eventually(nas, "status --check").toMatch(/^1 Folder wages/);
  await eventually(ann, "status --check").toMatch(/^0 .*nas lacks .*the folder has stopped/s);
  const seen = await run(ann, "status --all --check");
  expect(seen).toMatch(/^1 2 of 3 members are healthy; nas is unhealthy\.\n- nas: folder wages/);
  expect(await run(ann, "status nas --json")).not.toContain("coterie-test-");
  const byGuest = await run(guest, "status --all --json");
  expect(byGuest).toContain("FOLDER_STOPPED");
  expect(byGuest).not.toMatch(/wages|coterie-test-/);
});

test("a sharded namespace with 0 of 2 copies fails the check", async () => {
  expect(await run(ann, "namespace create @m --write nas --read guest --copies 2")).toMatch(/^0/);
  await run(ann, "kv put -n @m k v");
  await eventually(guest, "kv get -n @m k").toBe("0 v\n");
  await eventually(guest, "status --check").toMatch(/^0/);
  for (const holder of [ann, nas]) holder.askToStop();
  await eventually(guest, "status --check").toMatch(/^1 @m has 0 of 2 copies online\./);
  expect(await run(guest, "status nas --check")).toBe("1 nas is offline.\n");
});
