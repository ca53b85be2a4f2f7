/** Which event each change of a member yields. `../../streams` checks that the events add up to the listing. */
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { MemberReader } from "../../../../src/features/programs/hooks/member-reader.ts";
import type { HookEvent } from "../../../../src/features/programs/hooks/routes.ts";
import { watchMembers } from "../../../../src/features/network/members/members.ts";
import { ranks, signGrant, signRemoval } from "../../../../src/trust/statement.ts";
import { createFeatureContext, type TestContext } from "../../../support/feature-context.ts";
import { scaled } from "../../../../harness/suite.ts";
import { keyOf, root } from "../../../../harness/trust.ts";

const keys = ["ann", "bob"].map(keyOf);
const changes = [
  "alive",
  "suspect",
  "failed",
  "offline",
  "tag",
  "label",
  "remove",
  "hide",
] as const;
type Step = readonly [change: (typeof changes)[number], member: number, role: string];

const step = fc.tuple(fc.constantFrom(...changes), fc.nat(1), fc.constantFrom("web", "db"));
/** Readers see nothing of the steps within an absence. */
const absences = fc.array(fc.array(step, { minLength: 1, maxLength: 3 }), {
  maxLength: 20,
  size: "max",
});

let signedAtMs = 1;

/** A member joins with its first step. A new tag also readmits it. */
function take({ admission, members, membership }: TestContext, [change, index, role]: Step): void {
  const { peer, publicKey: subject } = keys[index]!;
  const { roster } = admission;
  const terms = { subject, signedAtMs: signedAtMs++ };
  if (change === "tag" || roster.standingOf(peer) === undefined) {
    const overrides = roster
      .about(subject)
      .flatMap((it) => (it.kind === "removal" ? [it.hash] : []));
    roster.add([signGrant(root, { ...terms, rank: ranks.member, tags: { role }, overrides })]);
  }
  const metadata = members.metadata(peer) ?? { name: `m${index}`, version: "1", offline: false };
  members.setMetadata(peer, metadata);
  if (change === "remove") roster.add([signRemoval(root, { ...terms, keeps: [] })]);
  else if (change === "hide") membership.hide(peer);
  else if (change === "label") members.setMetadata(peer, { ...metadata, labels: { role } });
  else if (change !== "tag") {
    members.setMetadata(peer, { ...metadata, offline: change === "offline" });
    members.setStatus(peer, change);
  }
  members.notifyChanged([peer]);
}

/** Calls `begin` on a new node, and the check that it returns after each absence. */
function checkAfterAbsences(begin: (context: TestContext) => () => Promise<void>): Promise<void> {
  const property = fc.property(absences, async (all) => {
    const context = await createFeatureContext();
    vi.spyOn(context.node.sync, "outOfSyncForMs").mockReturnValue(0);
    try {
      const check = begin(context);
      for (const steps of all) {
        for (const each of steps) take(context, each);
        await check();
      }
    } finally {
      context.stop();
    }
  });
  return fc.assert(property, { numRuns: scaled(60) });
}

const isSuspect = ({ admission, members }: TestContext, peer: string) =>
  admission.roster.isMember(peer) && members.status(peer) === "suspect";

const statusEvents = [
  "member-joined",
  "member-recovered",
  "member-failed",
  "member-offline",
  "member-removed",
] as const;

/** Starts a reader at the position, as a daemon does, and returns what it has to report at once. */
async function catchUp(
  context: TestContext,
  event: HookEvent,
  position: string | undefined,
  tags: string[] = [],
) {
  const settings = { event, command: ["true"], folder: "/", tags };
  const reader = new MemberReader(context, event, { settings, position, onSkip: () => undefined });
  const lines = await reader.read(100, AbortSignal.abort()).catch(() => []);
  reader.confirm();
  reader.close();
  const events = lines.map((line) => JSON.parse(line));
  return { position: reader.position, events, peers: events.map(({ peerId }) => peerId) };
}

test("the hooks of members report each settled change once, across restarts", () =>
  checkAfterAbsences((context) => {
    const positions = new Map<string, string>();
    /** The last settled status of each member, and whether it was alive since it last left. */
    const seen = new Map<string, { status: string; hasJoined: boolean }>();
    return async () => {
      const expected = keys.flatMap(({ peer }) => {
        const standing = context.admission.roster.standingOf(peer);
        const status = standing?.kind === "removed" ? "removed" : context.members.status(peer);
        const before = seen.get(peer);
        if (status === "suspect" || status === before?.status) return [];
        const hasJoined = status === "alive" || (status === "failed" && before?.hasJoined === true);
        seen.set(peer, { status, hasJoined });
        const arrivals = [
          ...(before?.hasJoined ? [] : ["joined"]),
          ...(before?.status === "failed" ? ["recovered"] : []),
        ];
        return (status === "alive" ? arrivals : [status]).map((kind) => `member-${kind} ${peer}`);
      });
      const told: string[] = [];
      for (const event of statusEvents) {
        const read = await catchUp(context, event, positions.get(event) ?? "[]");
        positions.set(event, read.position);
        told.push(...read.peers.map((peer) => `${event} ${peer}`));
      }
      expect(told.toSorted()).toEqual(expected.toSorted());
    };
  }));

test("member-updated reports whose tags or labels differ, if it matched before or does now", () =>
  checkAfterAbsences((context) => {
    let position = "[]";
    const known = new Map<string, { role: string | undefined; labels: unknown }>();
    return async () => {
      const expected = keys.flatMap(({ peer, publicKey }) => {
        const grant = context.admission.roster.proofOf(publicKey);
        if (grant === undefined || isSuspect(context, peer)) return [];
        const before = known.get(peer);
        const now = { role: grant.tags["role"], labels: context.members.metadata(peer)!.labels };
        known.set(peer, now);
        const matches = before !== undefined && [before.role, now.role].includes("web");
        return matches && !isDeepStrictEqual(before, now) ? peer : [];
      });
      const read = await catchUp(context, "member-updated", position, ["role=web"]);
      ({ position } = read);
      expect(new Set(read.peers)).toEqual(new Set(expected));
    };
  }));

test.each([
  ["failed", "member-failed"],
  ["remove", "member-removed"],
] as const)(
  "after %s, a hook with a tag hears only of members that had it",
  async (change, event) => {
    const context = await createFeatureContext();
    take(context, ["alive", 0, "db"]);
    take(context, ["alive", 1, "web"]);
    context.members.setConnected(keys[1]!.peer, false, 5);
    const { position } = await catchUp(context, event, undefined);
    for (const member of [0, 1]) take(context, [change, member, ""]);
    expect((await catchUp(context, event, position, ["role=web"])).events).toMatchObject([
      { peerId: keys[1]!.peer, tags: { role: "web" }, lastHeardAt: 5 },
    ]);
    context.stop();
  },
);

test("a member that was offline, and has started and crashed while this node was away, has failed", async () => {
  const context = await createFeatureContext();
  take(context, ["offline", 0, "web"]);
  const { position } = await catchUp(context, "member-failed", undefined);
  take(context, ["failed", 0, "web"]);
  expect((await catchUp(context, "member-failed", position)).peers).toEqual([keys[0]!.peer]);
  context.stop();
});

async function startNode(): Promise<TestContext> {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  return context;
}

function follow(context: TestContext, event: HookEvent): MemberReader {
  const settings = { event, command: ["true"], folder: "/" };
  const reader = new MemberReader(context, event, {
    settings,
    position: undefined,
    onSkip: () => undefined,
  });
  onTestFinished(reader.close);
  return reader;
}

test("a newcomer's first labels are no update, although its grant arrives before them", async () => {
  const context = await startNode();
  const reader = follow(context, "member-updated");
  const { peer, publicKey: subject } = keys[0]!;
  context.admission.roster.add([signGrant(root, { subject, signedAtMs: 1, rank: ranks.member })]);
  context.members.setStatus(peer, "alive");
  take(context, ["label", 0, "web"]);
  expect((await catchUp(context, "member-updated", reader.position)).peers).toEqual([]);
  take(context, ["label", 0, "db"]);
  expect((await catchUp(context, "member-updated", reader.position)).peers).toEqual([peer]);
});

test.each([
  ["failed", "member-recovered"],
  ["offline", "member-joined"],
] as const)("a member that was %s returns with its new labels", async (absence, event) => {
  const context = await startNode();
  const { peer } = keys[0]!;
  take(context, ["label", 0, "old"]);
  take(context, [absence, 0, ""]);
  const { signal } = new AbortController();
  const watch = watchMembers(context, signal, ({ peerId }) => peerId === peer);
  await watch.next();
  const [read, line] = [follow(context, event).read(1, signal), watch.next()];
  const asked = vi.spyOn(context.node.sync, "outOfSyncForMs");
  context.members.setConnected(peer, true, 5);
  take(context, ["alive", 0, ""]);
  await expect.poll(() => asked.mock.calls.length).toBeGreaterThan(4);
  take(context, ["label", 0, "new"]);
  asked.mockReturnValue(0);
  const wanted = { status: "alive", labels: { role: "new" } };
  expect(JSON.parse((await read)[0]!)).toMatchObject(wanted);
  expect((await line).value).toMatchObject(wanted);
  await watch.return(undefined);
});
