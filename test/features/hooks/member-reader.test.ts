/** Which event each change of a member yields. `../streams` checks that the events add up to the listing. */
import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { expect, test } from "vitest";
import { MemberReader } from "../../../src/features/hooks/member-reader.ts";
import type { HookEvent } from "../../../src/features/hooks/routes.ts";
import { ranks, signGrant, signRemoval } from "../../../src/trust/statement.ts";
import { createFeatureContext, type TestContext } from "../../support/feature-context.ts";
import { scaled } from "../../support/suite.ts";
import { keyOf, root } from "../../trust/fixture.ts";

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
  const property = fc.asyncProperty(absences, async (all) => {
    const context = await createFeatureContext();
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

const statusAfter = {
  "member-joined": "alive",
  "member-recovered": "alive",
  "member-failed": "failed",
  "member-offline": "offline",
  "member-removed": "removed",
} as const;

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
  return { position: reader.position, peers: lines.map((line) => JSON.parse(line).peerId) };
}

test("the hooks of members report each settled change once, across restarts", () =>
  checkAfterAbsences((context) => {
    const positions = new Map<string, string>();
    const told = new Map<string, string>();
    return async () => {
      for (const [event, status] of Object.entries(statusAfter)) {
        const read = await catchUp(context, event as HookEvent, positions.get(event) ?? "[]");
        positions.set(event, read.position);
        for (const peer of read.peers) {
          expect(told.get(peer)).not.toBe(status);
          if (status === "alive")
            expect(event === "member-recovered").toBe(told.get(peer) === "failed");
          told.set(peer, status);
        }
      }
      for (const { peer } of keys) {
        const isRemoved = context.admission.roster.standingOf(peer)?.kind === "removed";
        const status = isRemoved ? "removed" : context.members.status(peer);
        if (status !== "suspect") expect(told.get(peer)).toBe(status);
      }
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
    const { position } = await catchUp(context, event, undefined);
    for (const member of [0, 1]) take(context, [change, member, ""]);
    expect((await catchUp(context, event, position, ["role=web"])).peers).toEqual([keys[1]!.peer]);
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
