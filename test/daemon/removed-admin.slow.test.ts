/** Admin Bob was removed while offline, and meets the newcomer Carl before the owner Ann does. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Client, createClient } from "../../src/client/client.ts";
import { decodeTicket, encodeTicket } from "../../src/core/ticket.ts";
import { openNode } from "../../src/daemon/daemon.ts";
import type { OpenNode } from "../../src/daemon/node-options.ts";
import { openState } from "../../src/daemon/open-state.ts";
import { loadNode } from "../../src/daemon/setup.ts";
import { controlSocketPath } from "../../src/host/data-dir/data-dir.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { systemClock } from "../../src/host/system.ts";
import { Admission } from "../../src/membership/admission.ts";
import { storedStatements } from "../../src/state/storage/stored-statements.ts";
import { Roster } from "../../src/trust/roster.ts";
import { node as bareNode, type TestNode } from "../net/fixture.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { until } from "../../harness/daemon-process.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

type Running = { readonly client: Client };

const settings = {
  "network.listen": ["/ip4/127.0.0.1/tcp/0"],
  "network.mdns": false,
  "network.portMapping": false,
};

async function open(dataDir: string, ticket?: string): Promise<OpenNode> {
  const node = await openNode({ dataDir, settings, ...(ticket === undefined ? {} : { ticket }) });
  onTestFinished(() => node.stop());
  return node;
}

const statusOf = ({ client }: Running) => client.request("GET /v1/status");
const admitted = (node: Running): Promise<void> =>
  until("it is admitted", async () => (await statusOf(node)).membership.rank !== null);
const naming = (ticket: string, addresses: readonly string[]): string =>
  encodeTicket({ ...decodeTicket(ticket), addresses });

/** Both are stopped. Bob knows the ticket, which names only Ann. Whoever starts first answers at the rendezvous port. */
async function afterRemoval() {
  const folder = temporaryFolder();
  const dirs = { ann: join(folder, "ann"), bob: join(folder, "bob"), carl: join(folder, "carl") };
  const ann = await open(dirs.ann);
  const { ticket, invitation } = await ann.client.request("POST /v1/invite");
  const forBob = await ann.client.request("POST /v1/invite", { query: { admin: true } });
  const bob = await open(dirs.bob, forBob.ticket);
  await until("Bob knows the ticket", async () => {
    const { invitations } = await bob.client.request("GET /v1/invitations");
    return invitations.some(({ id }) => id === invitation.id);
  });
  await admitted(bob);
  await bob.stop();
  await ann.client.request("POST /v1/members/remove", { json: { member: bob.info.peerId } });
  await ann.stop();
  return { dirs, ticket, id: invitation.id };
}

test("a newcomer keeps its keys from a removed admin, and joins when the owner returns", async () => {
  const { dirs, ticket } = await afterRemoval();
  const bob = await daemonOfTest({ dataDir: dirs.bob });
  await daemonOfTest({ dataDir: dirs.carl });
  const carl = (...words: string[]) => coterie(words, { dataDir: dirs.carl, endsWithinMs: 80_000 });
  await carl("kv", "put", "diary", "private");
  const joined = carl("join", ticket, "--bring-keys", "--timeout", "60s");
  const dataDir = join(dirs.carl, "joining");
  await until("the new node runs", async () => (await coterie(["status"], { dataDir })).code === 0);
  // as after an mDNS answer
  const dial = createClient(controlSocketPath(dataDir)).request("POST /v1/dial", {
    json: { addresses: [...bob.info.addresses] },
  });
  await expect(dial).rejects.toThrow("does not name the peer");
  expect((await coterie(["kv", "get", "diary"], { dataDir: dirs.bob })).code).toBe(1);
  await bob.kill();
  const ann = await open(dirs.ann);
  expect((await joined).code).toBe(0);
  await until("Ann has the key", async () => (await ann.get("default", "diary")) === "private");
});

test("a forged ticket that was tried first does not block a switch of networks", async () => {
  const ann = await open(temporaryFolder());
  const { ticket } = await ann.client.request("POST /v1/invite");
  const genuine = decodeTicket(ticket);
  const forged = encodeTicket({ ...genuine, network: { ...genuine.network, epoch: 2 } });
  const dataDir = temporaryFolder();
  await daemonOfTest({ dataDir });
  expect((await coterie(["join", forged, "--timeout", "100ms"], { dataDir })).code).toBe(4);
  expect((await coterie(["join", ticket], { dataDir })).code).toBe(0);
  expect((await coterie(["join", forged], { dataDir })).err).toContain("another secret or epoch");
  expect((await loadNode(dataDir)).network).toEqual(genuine.network);
});

/** Grants membership as the node of that directory, but never reconciles. */
async function gateOnly(dataDir: string): Promise<TestNode> {
  const loaded = await loadNode(dataDir);
  const { identity, network } = loaded;
  const roster = new Roster(network.id);
  const { store } = openState(loaded);
  roster.add([...storedStatements(store, network.id)]);
  await store.close();
  const deps = { clock: systemClock, log: silentLog, metrics: createMetrics(), identity, roster };
  const gate = new Admission({ ...deps, invitation: undefined, saveGrant: () => undefined });
  return bareNode(network, { identity, gate });
}

test("after a crash or a restore between grant and roster, a newcomer still refuses it", async () => {
  const { dirs, ticket } = await afterRemoval();
  const ann = await gateOnly(dirs.ann);
  const words = ["--join", naming(ticket, ann.addresses())];
  const carl = await daemonOfTest({ dataDir: dirs.carl, words });
  await until("it has a grant", async () => (await loadNode(dirs.carl)).grant !== undefined);
  const [backup, restored] = [`${dirs.carl}.backup`, `${dirs.carl}-restored`];
  expect((await coterie(["backup", backup], { dataDir: dirs.carl })).code).toBe(0);
  await carl.kill();
  await ann.stop();
  // The backup lacks the state that had not arrived yet.
  expect((await coterie(["restore", backup], { dataDir: restored })).code).toBe(5);
  const bob = await gateOnly(dirs.bob);
  for (const dataDir of [dirs.carl, restored]) {
    const again = await open(dataDir);
    const dial = bob.dial(again.info.addresses, AbortSignal.timeout(20_000));
    await expect(dial).rejects.toMatchObject({ code: "UNREACHABLE" });
    expect(await statusOf(again)).toMatchObject({ connections: 0, membership: { rank: null } });
    await again.stop();
  }
  await open(dirs.ann);
  await admitted(await open(dirs.carl));
  expect((await loadNode(dirs.carl)).invitation).toBeUndefined();
});

test.each(["its ticket", "a new ticket if that is revoked"])(
  "a newcomer whose ticket named the removed admin gets a valid grant with %s",
  async (how) => {
    const { dirs, ticket, id } = await afterRemoval();
    const bob = await open(dirs.bob);
    const captured = await open(dirs.carl, naming(ticket, bob.info.addresses));
    await admitted(captured);
    await captured.write("default", { put: { note: "kept" } });
    await captured.stop();
    const ann = await open(dirs.ann);
    const isRevoked = how !== "its ticket";
    if (isRevoked) await ann.client.request("POST /v1/invitations/revoke", { json: { id } });
    let carl = await open(dirs.carl, naming(ticket, ann.info.addresses));
    if (isRevoked) {
      await until("it is told why", async () =>
        /revoked, and .* has been removed/.test((await statusOf(carl)).membership.problem ?? ""),
      );
      await carl.stop();
      carl = await open(dirs.carl, (await ann.client.request("POST /v1/invite")).ticket);
    }
    await until("Ann has the key", async () => (await ann.get("default", "note")) === "kept");
    await admitted(carl);
    await until("Bob is cut off", async () => (await statusOf(bob)).connections === 0);
  },
);
