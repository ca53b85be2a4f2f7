import { equals } from "uint8arrays/equals";
import { expect, onTestFinished, test, vi } from "vitest";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { type Identity, identityFromSeed, sha256 } from "../../src/core/identity.ts";
import type { Clock } from "../../src/core/ports.ts";
import { systemClock } from "../../src/host/system.ts";
import { Admission } from "../../src/membership/admission.ts";
import { membershipLimits } from "../../src/membership/limits.ts";
import type { Replication } from "../../src/state/writes/local-writes.ts";
import { GateSession } from "../../src/trust/gate.ts";
import {
  encodeJoinRequest,
  type JoinRequest,
  signJoinRequest,
} from "../../src/trust/invitation.ts";
import { Roster } from "../../src/trust/roster.ts";
import { ranks, signGrant, signInvitation, signRemoval } from "../../src/trust/statement.ts";
import { getRegister, registerEntry, registerKeyRef } from "../../src/crdt/register.ts";
import { until } from "../support/api-server.ts";
import { failingStore } from "../support/failing-store.ts";
import { createFeatureContext, grantTo, type TestContext } from "../support/feature-context.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { holder, keyOf, root } from "../../harness/trust.ts";

/** Shortens the wait for a grant. */
const clock: Clock = {
  ...systemClock,
  slowdown: () => 1,
  after: (ms, run) => systemClock.after(ms === membershipLimits.grantWaitMs ? 50 : ms, run),
};

/** An invitation by the root key that expires after a time, and the requests of those who have it. */
function ticket(network: Uint8Array, expiresInMs: number, uses = 100) {
  const secret = sha256(encodeUtf8(`ticket ${expiresInMs}`));
  const signedAtMs = systemClock.wallMs();
  const invitation = signInvitation(root, {
    subject: identityFromSeed(secret).publicKey,
    rank: ranks.member,
    tags: {},
    uses,
    signedAtMs,
    expiresAtMs: signedAtMs + expiresInMs,
  });
  return { invitation, request: (by: Identity) => signJoinRequest(secret, network, by) };
}

/** The newcomer's side of the gate. */
function sessionOf(
  { identity, network }: TestContext,
  newcomer: Identity,
  request: JoinRequest,
): GateSession {
  return new GateSession(
    {
      roster: new Roster(network.id),
      self: newcomer.publicKey,
      request,
      issuer: undefined,
      nowMs: systemClock.wallMs(),
    },
    identity.publicKey,
  );
}

/** A newcomer connects to a member that cannot admit it. */
function knock(context: TestContext, newcomer: Identity, request: JoinRequest): void {
  const gate = context.admission.open(newcomer.peer);
  const session = sessionOf(context, newcomer, request);
  let [ours, theirs] = [gate.start(), session.start()];
  expect(() => {
    for (;;) {
      const answer = gate.receive(theirs);
      const step = session.receive(ours);
      if (answer === undefined || !("send" in step)) return;
      [ours, theirs] = [answer, step.send];
    }
  }).toThrow("not a member");
}

test("a member deletes the request of a newcomer once, when it is admitted", async () => {
  const { admission, identity, node, state, stop } = await createFeatureContext({
    rank: ranks.member,
  });
  onTestFinished(stop);
  const newcomer = keyOf("newcomer").peer;
  const key = `members/${identity.peer}/requests/${newcomer}`;
  const request = { kind: "bytes", bytes: new Uint8Array(96) } as const;
  await node.write("sys", [registerEntry(key, request)]);

  /** Returns when the request was written last, after everybody has heard of the new member. */
  const admit = async (peer: string): Promise<bigint | undefined> => {
    admission.roster.add([grantTo(peer)]);
    await node.write("sys", [registerEntry(`members/${identity.peer}/last`, request)]);
    const [entry] = state.live(registerKeyRef("sys", key));
    return entry?.isDeletion === true ? entry.stamp : undefined;
  };
  const deletedAt = await admit(newcomer);
  expect(deletedAt).toBeDefined();
  expect(await admit(keyOf("another").peer)).toBe(deletedAt);
});

test("requests with expired tickets make room for others", async () => {
  const context = await createFeatureContext({ rank: ranks.member, clock });
  const { admission, identity, network, node, state, stop } = context;
  onTestFinished(stop);
  const keyFor = ({ peer }: Identity): string => `members/${identity.peer}/requests/${peer}`;
  const expired = ticket(network.id, -1);
  const valid = ticket(network.id, 60_000);
  admission.roster.add([expired.invitation, valid.invitation]);
  for (let n = 0; n < membershipLimits.joinRequestsKeptMax; n++) {
    const newcomer = keyOf(`late ${n}`);
    const value = { kind: "bytes", bytes: encodeJoinRequest(expired.request(newcomer)) } as const;
    await node.write("sys", [registerEntry(keyFor(newcomer), value)]);
  }
  const newcomer = keyOf("newcomer");
  knock(context, newcomer, valid.request(newcomer));
  await until(() => getRegister(state, "sys", keyFor(newcomer)) !== undefined);
  expect(getRegister(state, "sys", keyFor(keyOf("late 0")))).toBeUndefined();
});

test("a request that a full disk refused is kept when the newcomer asks again", async () => {
  const store = failingStore(memoryStore());
  const context = await createFeatureContext({ rank: ranks.member, store, clock });
  const { admission, identity, network, state, stop } = context;
  onTestFinished(stop);
  const { invitation, request } = ticket(network.id, 60_000);
  admission.roster.add([invitation]);
  const newcomer = keyOf("newcomer");
  const key = `members/${identity.peer}/requests/${newcomer.peer}`;
  store.failAfter(0);
  knock(context, newcomer, request(newcomer));
  await until(() => store.writes > 0);
  store.failAfter(undefined);
  await until(() => {
    knock(context, newcomer, request(newcomer));
    return getRegister(state, "sys", key) !== undefined;
  });
});

test("a newcomer whose ticket was revoked is asked for again with another one", async () => {
  const context = await createFeatureContext({ rank: ranks.member, clock });
  const { admission, identity, network, state, stop } = context;
  onTestFinished(stop);
  const newcomer = keyOf("newcomer");
  const key = `members/${identity.peer}/requests/${newcomer.peer}`;
  for (const { invitation, request } of [ticket(network.id, 60_000), ticket(network.id, 90_000)]) {
    admission.roster.add([invitation]);
    const asked = request(newcomer);
    knock(context, newcomer, asked);
    await until(() => {
      const kept = getRegister(state, "sys", key)?.value.bytes;
      return kept !== undefined && equals(kept, encodeJoinRequest(asked));
    });
    const { subject, signedAtMs } = invitation;
    admission.roster.add([signRemoval(root, { subject, signedAtMs, keeps: [] })]);
  }
});

test.each([
  ["an admin that learns of the ticket later", ranks.admin],
  ["a member that becomes an admin", ranks.member],
])("%s admits a newcomer whose request another member keeps", async (_, rank) => {
  const { admission, identity, network, node, stop } = await createFeatureContext({ rank });
  onTestFinished(stop);
  const newcomer = keyOf("newcomer");
  const { invitation, request } = ticket(network.id, 60_000);
  const value = { kind: "bytes", bytes: encodeJoinRequest(request(newcomer)) } as const;
  const key = `members/${keyOf("keeper").peer}/requests/${newcomer.peer}`;
  await node.write("sys", [registerEntry(key, value)]);
  admission.roster.add([invitation]);
  if (rank === ranks.member) admission.roster.add([grantTo(identity.peer, ranks.admin)]);
  expect(admission.roster.isMember(newcomer.peer)).toBe(true);
});

test("an admin answers a kept request of a newcomer whose grant is void", async () => {
  const { admission, network, node, stop } = await createFeatureContext();
  onTestFinished(stop);
  const newcomer = keyOf("newcomer");
  const { invitation, request } = ticket(network.id, 60_000, 1);
  const { subject, signedAtMs } = invitation;
  const bob = holder("bob", ranks.admin, root);
  admission.roster.add([
    invitation,
    signGrant(bob, {
      subject: newcomer.publicKey,
      rank: ranks.member,
      invitation: subject,
      signedAtMs,
    }),
    signRemoval(root, { subject: bob.proof.subject, signedAtMs, keeps: [] }),
  ]);
  const value = { kind: "bytes", bytes: encodeJoinRequest(request(newcomer)) } as const;
  const key = `members/${keyOf("keeper").peer}/requests/${newcomer.peer}`;
  await node.write("sys", [registerEntry(key, value)]);
  expect(admission.roster.isMember(newcomer.peer)).toBe(true);
});

test("an admin that answers several kept requests at once stays within the ticket's uses", async () => {
  const { admission, network, node, stop } = await createFeatureContext();
  onTestFinished(stop);
  const { invitation, request } = ticket(network.id, 60_000, 2);
  admission.roster.add([invitation]);
  const newcomers = ["one", "two", "three"].map(keyOf);
  const entries = newcomers.map((newcomer) => {
    const value = { kind: "bytes", bytes: encodeJoinRequest(request(newcomer)) } as const;
    return registerEntry(`members/${keyOf("keeper").peer}/requests/${newcomer.peer}`, value);
  });
  await node.write("sys", entries);
  expect(newcomers.filter(({ peer }) => admission.roster.isMember(peer))).toHaveLength(2);
});

test("a ticket is used as soon as its grant is sent, although the connection is not complete", async () => {
  const context = await createFeatureContext();
  const { admission, network, stop } = context;
  onTestFinished(stop);
  const { invitation, request } = ticket(network.id, 60_000, 1);
  admission.roster.add([invitation]);
  const [first, second] = [keyOf("first"), keyOf("second")];
  const gate = admission.open(first.peer);
  gate.start();
  gate.receive(sessionOf(context, first, request(first)).start());
  knock(context, second, request(second));
  expect(admission.roster.isMember(first.peer)).toBe(true);
});

test("a kept request admits only the key that has signed it, and that only once", async () => {
  const { admission, network, node, stop } = await createFeatureContext();
  onTestFinished(stop);
  const { invitation, request } = ticket(network.id, 60_000);
  const [newcomer, thief, member] = [keyOf("newcomer"), keyOf("thief"), keyOf("member")];
  admission.roster.add([invitation, grantTo(member.peer)]);
  const entryOf = (name: string, signer: Identity) => {
    const value = { kind: "bytes", bytes: encodeJoinRequest(request(signer)) } as const;
    return registerEntry(`members/${keyOf("keeper").peer}/requests/${name}`, value);
  };
  await node.write("sys", [
    entryOf("no-peer-id", newcomer),
    entryOf(thief.peer, newcomer),
    entryOf(member.peer, member),
    entryOf(newcomer.peer, newcomer),
  ]);
  const grants = [newcomer, thief, member].map((one) => admission.roster.about(one.publicKey));
  expect(grants.map(({ length }) => length)).toEqual([1, 0, 1]);
});

test("a member keeps a request itself although another one has it too", async () => {
  const context = await createFeatureContext({ rank: ranks.member, clock });
  const { admission, identity, network, node, state, stop } = context;
  onTestFinished(stop);
  const { invitation, request } = ticket(network.id, 60_000);
  admission.roster.add([invitation]);
  const newcomer = keyOf("newcomer");
  const keyAt = ({ peer }: Identity): string => `members/${peer}/requests/${newcomer.peer}`;
  const value = { kind: "bytes", bytes: encodeJoinRequest(request(newcomer)) } as const;
  await node.write("sys", [registerEntry(keyAt(keyOf("keeper")), value)]);
  knock(context, newcomer, request(newcomer));
  await until(() => getRegister(state, "sys", keyAt(identity)) !== undefined);
});

test("a member writes nothing about a newcomer whose grant arrives a moment after its request", async () => {
  const context = await createFeatureContext({ rank: ranks.member, clock });
  const { admission, identity, network, state, stop } = context;
  onTestFinished(stop);
  const { invitation, request } = ticket(network.id, 60_000);
  admission.roster.add([invitation]);
  const [admitted, waiting] = [keyOf("admitted"), keyOf("waiting")];
  const entriesOf = ({ peer }: Identity) => [
    ...state.live(registerKeyRef("sys", `members/${identity.peer}/requests/${peer}`)),
  ];
  for (const newcomer of [admitted, waiting]) knock(context, newcomer, request(newcomer));
  admission.roster.add([grantTo(admitted.peer)]);
  await until(() => entriesOf(waiting).length > 0);
  expect(entriesOf(admitted)).toEqual([]);
});

test("a connection is cut unless its peer is still a member", async () => {
  const { admission, net, stop } = await createFeatureContext();
  onTestFinished(stop);
  const hangUp = vi.spyOn(net, "hangUp");
  const [member, other] = [keyOf("member").peer, keyOf("other").peer];
  admission.roster.add([grantTo(member)]);
  for (const peer of [member, other]) admission.onConnected(peer);
  expect(hangUp.mock.calls).toEqual([[other, "is no longer a member"]]);
});

test("a newcomer trusts only its ticket's peers until it has a grant and a whole roster", async () => {
  const context = await createFeatureContext();
  onTestFinished(context.stop);
  const [identity, named, other] = [keyOf("newcomer"), keyOf("named").peer, keyOf("other").peer];
  const discard = vi.fn(async () => undefined);
  const invitation = { secret: sha256(encodeUtf8("ticket")), peers: [named], discard };
  const roster = new Roster(context.network.id);
  const admission = new Admission({ ...context, identity, roster, invitation, saveGrant: vi.fn() });
  const replication = { onChange: vi.fn(), write: vi.fn() } as unknown as Replication;
  admission.start({ ...context, replication });
  const { invitation: key } = signJoinRequest(invitation.secret, roster.network, identity);
  const asksToJoin = (): boolean =>
    Buffer.from(admission.open(named).start()).includes(Buffer.from(key));
  expect(asksToJoin()).toBe(true);
  admission.onRosterFetched(true);
  expect(() => admission.open(other)).toThrow("does not name the peer");
  roster.add([grantTo(identity.peer)]);
  admission.onRosterFetched(false);
  expect(() => admission.open(other)).toThrow("does not name the peer");
  for (let times = 0; times < 2; times++) admission.onRosterFetched(true);
  admission.open(other);
  await until(() => discard.mock.calls.length > 0);
  expect(discard).toHaveBeenCalledOnce();
  await until(() => admission.isAdmitted);
  expect(asksToJoin()).toBe(false);
});
