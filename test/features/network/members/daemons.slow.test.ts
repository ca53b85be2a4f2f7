/** Five daemons: one is killed, one stands still and goes on, one leaves; what the others say of it, and how soon. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Member } from "../../../../src/client/client.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "../../../../harness/daemon-process.ts";
import { isWindows } from "../../../../src/host/platform/os.ts";
import { needsUnix } from "../../../support/skipping.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
const daemons: DaemonProcess[] = [];

beforeAll(async () => {
  const first = await launchDaemon({ dataDir: join(folder, "0") });
  daemons.push(first);
  const words = await joining(first);
  const start = (name: string) => launchDaemon({ dataDir: join(folder, name), words });
  daemons.push(...(await Promise.all(["1", "2", "3", "4"].map(start))));
  await until("all see all alive and are connected", async () => {
    const statuses = await Promise.all(
      daemons.map(({ client }) => client.request("GET /v1/status")),
    );
    return statuses.every(({ members, connections }) => members.alive === 5 && connections === 4);
  });
});

afterAll(async () => {
  await Promise.all(daemons.map((daemon) => daemon.kill()));
  rmSync(folder, { recursive: true, force: true });
});

async function statusesOf(victim: DaemonProcess): Promise<Member["status"][]> {
  const others = daemons.filter((daemon) => daemon !== victim);
  const answers = await Promise.all(others.map(({ client }) => client.request("GET /v1/members")));
  return answers.flatMap(({ members }) =>
    members.flatMap(({ peerId, status }) => (peerId === victim.info.peerId ? [status] : [])),
  );
}

async function seen(victim: DaemonProcess, as: Member["status"]): Promise<void> {
  await until(`all others see it as ${as}`, async () =>
    (await statusesOf(victim)).every((status) => status === as),
  );
}

/** Of those that still run. */
async function noOtherIsWronged(victim: DaemonProcess): Promise<void> {
  const running = new Set(daemons.map(({ info }) => info.peerId));
  for (const { client } of daemons.filter((daemon) => daemon !== victim)) {
    const { members } = await client.request("GET /v1/members");
    const others = members.filter(
      ({ peerId }) => peerId !== victim.info.peerId && running.has(peerId),
    );
    expect(others.filter(({ status }) => status !== "alive")).toEqual([]);
  }
}

test("labels that one sets are seen by all after a reload, and found by them", async () => {
  const [asking, labelled] = [daemons[0]!, daemons[4]!];
  const found = async (tag: string): Promise<string[]> => {
    const { members } = await asking.client.request("GET /v1/members", {
      query: { label: [tag], status: "alive" },
    });
    return members.map(({ peerId }) => peerId);
  };
  const place = { dataDir: join(folder, "4") };
  expect((await coterie(["config", "set", "labels.role=worker"], place)).code).toBe(0);
  const reloaded = await coterie(["config", "reload", "--json"], place);
  expect(JSON.parse(reloaded.out)).toEqual({
    changed: [{ key: "labels", from: {}, to: { role: "worker" } }],
    needRestart: [],
  });
  await until("it is found by its label", async () => (await found("role=worker")).length === 1);
  expect(await found("role=worker")).toEqual([labelled.info.peerId]);
  expect((await coterie(["config", "unset", "labels.role"], place)).code).toBe(0);
  if (isWindows) await coterie(["config", "reload"], place);
  else labelled.signal("SIGHUP");
  await until("it is found no more", async () => (await found("role=worker")).length === 0);
});

test("one that stops is offline", async () => {
  const victim = daemons[2]!;
  victim.askToStop();
  await seen(victim, "offline");
  await victim.ended;
  await noOtherIsWronged(victim);
  daemons.splice(2, 1);
});

test("one that is killed is failed", async () => {
  const victim = daemons[3]!;
  await victim.kill();
  await seen(victim, "failed");
  daemons.splice(3, 1);
  const { members } = await daemons[0]!.client.request("GET /v1/members");
  const standings = members.map(({ status }) => status).toSorted();
  expect(standings).toEqual(["alive", "alive", "alive", "failed", "offline"]);
});

/** The last test: a member that was stopped for a while is slow to accuse others afterwards. */
test("one that stands still is failed, and alive again everywhere when it goes on", async () => {
  needsUnix("signals");
  const victim = daemons[1]!;
  victim.signal("SIGSTOP");
  await seen(victim, "failed");
  await noOtherIsWronged(victim);
  victim.signal("SIGCONT");
  await seen(victim, "alive");
  await until("it sees all alive itself", async () => {
    return (await victim.client.request("GET /v1/status")).members.alive === 3;
  });
});
