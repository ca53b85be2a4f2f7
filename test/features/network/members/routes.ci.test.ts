import { Compile } from "typebox/schema";
import { expect, onTestFinished, test } from "vitest";
import { sha256 } from "../../../../src/core/identity.ts";
import type { PeerId } from "../../../../src/core/ports.ts";
import type { MemberMetadata } from "../../../../src/membership/metadata.ts";
import { testWriter } from "../../../../harness/state.ts";
import type { LinkShape, RunningNet } from "../../../../src/net/types.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { InjectedFaults } from "../../../../src/features/network/members/faults.ts";
import { Invite } from "../../../../src/features/network/members/invitations.ts";
import {
  Identity,
  Member,
  Members,
  Peers,
} from "../../../../src/features/network/members/routes.ts";
import { ranks, signInvitation, signRemoval } from "../../../../src/trust/statement.ts";
import { root } from "../../../../harness/trust.ts";
import { startFixture } from "../../../support/api-server.ts";
import { codedError } from "../../../support/coded-error.ts";
import {
  createFeatureContext,
  grantTo,
  type TestContext,
} from "../../../support/feature-context.ts";

async function startNode(net: Partial<RunningNet> = {}) {
  const context = await createFeatureContext({ net });
  const { client, close } = await startFixture(systemClock, context);
  onTestFinished(close);
  return { context, client };
}

/** Returns its peer id. */
function addMember(context: TestContext, name: string, metadata: MemberMetadata): PeerId {
  const { peer } = testWriter(name).identity;
  context.admission.roster.add([grantTo(peer)]);
  context.members.setMetadata(peer, metadata);
  return peer;
}

test("answers have the shape of their schemas", async () => {
  const { client, context } = await startNode();
  addMember(context, "gone", { name: "owl", version: "1", offline: true });
  const forgotten = await client.request("POST /v1/members/forget", { json: { member: "owl" } });
  for (const [schema, answer] of [
    [Identity, await client.request("GET /v1/id")],
    [Invite, await client.request("POST /v1/invite")],
    [Peers, await client.request("GET /v1/peers")],
    [Members, await client.request("GET /v1/members")],
    [Member, forgotten],
    [InjectedFaults, await client.request("GET /v1/faults")],
  ] as const) {
    expect(Compile(schema).Errors(answer)).toEqual([true, []]);
  }
});

test("a removed member is neither in the routing table nor searched for", async () => {
  const { peer, publicKey: subject } = testWriter("thief").identity;
  const dhtEntries = async () => [{ peer, bucket: 0, addresses: [] }];
  const { client, context } = await startNode({ dhtEntries });
  addMember(context, "thief", { name: "owl", version: "1", offline: false });
  expect((await client.request("GET /v1/dht")).peers).toHaveLength(1);
  context.admission.roster.add([signRemoval(root, { subject, signedAtMs: Date.now(), keeps: [] })]);
  expect((await client.request("GET /v1/dht")).peers).toEqual([]);
  const search = client.request("POST /v1/dht/find", { json: { member: "owl" } });
  await expect(search).rejects.toThrow("was removed");
});

test("only a member that failed or left can be forgotten, by a name that only it has", async () => {
  const { client, context } = await startNode();
  const forget = (member: string) =>
    client.request("POST /v1/members/forget", { json: { member } });
  const metadata = { name: "owl", version: "1", offline: true };
  const [one] = ["one", "two"].map((name) => addMember(context, name, metadata));
  await codedError(() => forget("nobody"), "NOT_FOUND");
  await codedError(() => forget("falcon"), "CONFLICT");
  await codedError(() => forget("owl"), "CONFLICT");
  expect(await forget(one!)).toMatchObject({ peerId: one, status: "offline" });
  const { members } = await client.request("GET /v1/members");
  expect(members.map(({ name }) => name).toSorted()).toEqual(["falcon", "owl"]);
});

test("addresses to dial reach the network", async () => {
  const dialed: string[] = [];
  const { client } = await startNode({
    dial: async (addresses) => void dialed.push(...addresses),
  });
  await client.request("POST /v1/dial", { json: { addresses: ["/ip4/127.0.0.1/tcp/1"] } });
  expect(dialed).toEqual(["/ip4/127.0.0.1/tcp/1"]);
});

test("injected faults replace all earlier ones", async () => {
  let blocked: readonly string[] = [];
  let shapes: ReadonlyMap<string, LinkShape> = new Map();
  const { client } = await startNode({
    blocked: () => blocked,
    setBlocked: async (peers) => void (blocked = peers),
    shapes: () => shapes,
    setShapes: (links) => void (shapes = links),
  });
  const links = [{ peerId: "q", latencyMs: 5 }];
  await client.request("PUT /v1/faults", { json: { blockedPeers: ["p"], links } });
  expect(await client.request("GET /v1/faults")).toEqual({ blockedPeers: ["p"], links });
  await client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
  expect(await client.request("GET /v1/faults")).toEqual({ blockedPeers: [], links: [] });
  const twice = { blockedPeers: [], links: [...links, ...links] };
  await codedError(() => client.request("PUT /v1/faults", { json: twice }), "BAD_REQUEST");
});

test("thousands of tickets that have expired are left out of the list of invitations", async () => {
  const { client, context } = await startNode();
  const terms = { rank: ranks.member, tags: {}, uses: 2, expiresAtMs: 1, signedAtMs: 1 };
  const ticket = signInvitation(root, { subject: sha256(Buffer.from("ticket")), ...terms });
  const joined = grantTo(context.identity.peer);
  const statements = Array.from({ length: 3_000 }, (_, index) => {
    const invitation = sha256(Buffer.from(`ticket ${index}`));
    const subject = sha256(invitation);
    return [
      { ...ticket, subject: invitation, hash: invitation },
      { ...joined, subject, hash: subject, invitation },
    ];
  });
  context.admission.roster.add(statements.flat());
  expect(await client.request("GET /v1/invitations")).toEqual({ invitations: [] });
});
