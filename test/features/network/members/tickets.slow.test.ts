/** Tickets in the hands of people: used twice, too late, or while no admin is there. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { decodeTicket, encodeTicket } from "../../../../src/core/ticket.ts";
import { joinNode } from "../../../../src/daemon/setup.ts";
import { testIdentity, testNetwork } from "../../../net/fixture.ts";
import { coterie, type Outcome } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { type DaemonProcess, until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

function start(dataDir: string, ticket?: string): Promise<DaemonProcess> {
  const words = ticket === undefined ? [] : ["--join", ticket];
  return daemonOfTest({ dataDir, words: ["--name", basename(dataDir), ...words] });
}

/** Starts a node again where the others know it. */
function startAgain(dataDir: string, { info }: DaemonProcess): Promise<DaemonProcess> {
  const [address = ""] = info.addresses;
  return daemonOfTest({ dataDir, words: ["--listen", address.replace(/\/p2p\/.*/, "")] });
}

async function membershipOf({ client }: DaemonProcess) {
  return (await client.request("GET /v1/status")).membership;
}

test("a ticket for one machine admits the first, and tells the second why not", async () => {
  const folder = temporaryFolder();
  const owner = await start(join(folder, "owner"));
  const { ticket } = await owner.client.request("POST /v1/invite");
  const first = await start(join(folder, "first"), ticket);
  await until("it is admitted", async () => (await membershipOf(first)).rank === "member");
  const second = await start(join(folder, "second"), ticket);
  await until("it is refused", async () => (await membershipOf(second)).problem !== null);
  expect(await membershipOf(second)).toEqual({
    rank: null,
    problem: "the ticket was used by others; get a new one from an admin, then run: coterie join",
  });
  const { members } = await owner.client.request("GET /v1/members");
  expect(members.map(({ name }) => name).toSorted()).toEqual(["first", "owner"]);
});

test("an expired ticket says so", async () => {
  const folder = temporaryFolder();
  const owner = await start(join(folder, "owner"));
  const { ticket } = await owner.client.request("POST /v1/invite", { query: { expiresMs: 1_000 } });
  await until("it has expired", async () => {
    return (await owner.client.request("GET /v1/invitations")).invitations.length === 0;
  });
  const late = await start(join(folder, "late"), ticket);
  await until("it is refused", async () => (await membershipOf(late)).problem !== null);
  expect((await membershipOf(late)).problem).toContain("the ticket has expired");
});

/** Starts a daemon as a person does, and stops it at the end of the test. */
async function upDetached(dataDir: string, ...words: string[]): Promise<Outcome> {
  onTestFinished(async () => void (await coterie(["down"], { dataDir })));
  const listen = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];
  return coterie(["up", "-d", ...listen, ...words], { dataDir });
}

test("up -d says at which addresses it looks for a member, also after the first start", async () => {
  const dataDir = join(temporaryFolder(), "vps");
  const address = "/ip4/127.0.0.1/tcp/1";
  const ticket = encodeTicket({
    network: testNetwork("home"),
    invitation: testIdentity().seed,
    addresses: [`${address}/p2p/${testIdentity().peer}`],
  });
  await joinNode({ dataDir, ticket });
  const { code, err } = await upDetached(dataDir);
  expect(err).toContain(`not admitted yet: no member has answered yet at ${address}; `);
  expect(code).toBe(5);
});

test("a node that cannot join names the failing step of the ticket's web address", async () => {
  const server = createServer((_request, response) => response.writeHead(502).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const ticket = encodeTicket({
    network: testNetwork("home"),
    invitation: testIdentity().seed,
    addresses: [`/ip4/127.0.0.1/tcp/${port}/ws/p2p/${testIdentity().peer}`],
  });
  const { client } = await start(join(temporaryFolder(), "laptop"), ticket);
  const problem = async () => (await client.request("GET /v1/health")).problems[0];
  await until("it names the status", async () => /HTTP 502/.test((await problem())?.message ?? ""));
  expect((await problem())?.fix).toContain("behind the reverse proxy");
});

test("a machine that was removed learns that a new ticket is not enough", async () => {
  const folder = temporaryFolder();
  const owner = await start(join(folder, "owner"));
  const newTicket = async () => (await owner.client.request("POST /v1/invite")).ticket;
  const lost = await start(join(folder, "lost"), await newTicket());
  await until("it is admitted", async () => (await membershipOf(lost)).rank === "member");
  await lost.kill();
  await owner.client.request("POST /v1/members/remove", { json: { member: lost.info.peerId } });
  const { code, err } = await upDetached(join(folder, "lost"), "--join", await newTicket());
  expect(err).toMatch(/this node was removed from the network on .* leave; .* join$/m);
  expect(code).toBe(5);
  await coterie(["down"], { dataDir: join(folder, "lost") });
  await owner.kill();
  const again = await start(join(folder, "lost"));
  expect((await membershipOf(again)).problem).toContain("this node was removed");
});

test("while no admin is online, the newcomer waits, and is admitted when one returns", async () => {
  const folder = temporaryFolder();
  const owner = await start(join(folder, "owner"));
  const { ticket } = await owner.client.request("POST /v1/invite", { query: { uses: 2 } });
  const member = await start(join(folder, "member"), ticket);
  await until("it is admitted", async () => (await membershipOf(member)).rank === "member");
  await until("the member knows the ticket", async () => {
    return (await member.client.request("GET /v1/invitations")).invitations.length === 1;
  });
  await owner.kill();
  const viaMember = encodeTicket({ ...decodeTicket(ticket), addresses: member.info.addresses });
  const newcomer = await start(join(folder, "newcomer"), viaMember);
  await until("it is told why", async () => (await membershipOf(newcomer)).problem !== null);
  expect((await membershipOf(newcomer)).problem).toContain("no admin is online");
  await startAgain(join(folder, "owner"), owner);
  await until("it is admitted", async () => (await membershipOf(newcomer)).rank === "member");
});
