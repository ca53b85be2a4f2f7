/** What a copy concludes from a session or a batch. held-scope.ci.test.ts has the same rules with real sessions. */
import { describe, expect, test, vi } from "vitest";
import { fromHex } from "../../src/core/hex.ts";
import type { SessionReport } from "../../src/reconciliation/effects.ts";
import type { Greeting } from "../../src/private-namespaces/frames.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { ScopeChannel } from "../../src/private-namespaces/scope-channel.ts";
import { makeBatch, register, stampOf, testWriter, wallMs } from "../../harness/state.ts";
import { Group, id, rule, sharded } from "./fixture.ts";

const hourMs = 3_600_000;

type Session = Partial<Pick<SessionReport, "equal" | "complete" | "code">> & {
  readonly greeting?: Partial<Greeting>;
  readonly orphan?: string;
};

/** Ann is a ready writer. The tests look at Bob, who opens no sessions of his own. */
async function pair(state: "ready" | "filling", { isConnected = false, isSharded = true } = {}) {
  const group = new Group(...(isSharded ? [sharded(2)] : []));
  const [ann, bob] = [group.add(3), group.add(4, state)];
  if (isConnected) ann.connect(bob);
  await group.pass(1_000);
  const { sync } = bob.held;
  const retries = vi.spyOn(sync, "syncSoon").mockReturnValue();
  const history = vi.spyOn(sync.history!, "fetch").mockResolvedValue(true);
  // Only the test acts on what the sessions find.
  vi.spyOn(bob.held, "update").mockResolvedValue();
  /** By default, the session ends equal. Resolves with what follows from it. */
  const ends = async ({ greeting, orphan, ...report }: Session = {}): Promise<string> => {
    const { peer } = ann;
    const channel = { peer, orphan, greeting: { ...ann.held.sync.greeting(), ...greeting } };
    const usual = { peer, equal: true, complete: true, durationMs: 0, code: undefined };
    retries.mockClear();
    sync.onSessionEnded({ ...usual, ...report } as SessionReport, channel as ScopeChannel);
    await group.pass(0);
    const facts = {
      history: history.mock.calls.length > 0,
      fetched: sync.fetchedFrom.has(peer),
      filled: sync.isFilled,
      equal: sync.equalToWriterMs === bob.clock.monotonicMs(),
      retry: retries.mock.calls.length > 0,
    };
    return Object.entries(facts)
      .flatMap(([name, holds]) => (holds ? name : []))
      .join(" ");
  };
  return { group, ann, bob, sync, retries, history, ends };
}

type Pair = Awaited<ReturnType<typeof pair>>;
type Case = [name: string, session: Session, follows: string, before?: (both: Pair) => unknown];

const future = { newestMs: wallMs + hourMs };
const demoteAnn = ({ group, ann }: Pair): void => group.set(rule(ann.peer, "read"));
const refuseForQuota = ({ sync }: Pair): unknown =>
  vi.spyOn(sync.copy.state.quota, "refusals").mockReturnValue([{}] as never);

function awaitAnn({ ann, sync }: Pair): void {
  void sync.receipts.fetchAll(ann.peer);
}

function writeAhead({ sync }: Pair, isShared = true): void {
  const batches = [{ namespace: scopeNamespace, entries: [register("ahead", "v")] }];
  sync.copy.state.author.write(batches, wallMs + hourMs, isShared);
}

describe("a session", () => {
  test.for<Case>([
    ["is equal", { complete: false, greeting: { hasHistory: false } }, "fetched filled equal"],
    ["is complete", { equal: false, greeting: { hasHistory: false } }, "fetched filled"],
    ["is neither", { equal: false, complete: false }, "retry"],
    ["has failed", { code: "UNREACHABLE" }, ""],
    ["is complete but for the quota", { equal: false }, "retry", refuseForQuota],
    ["leaves out the peer's future", { greeting: future }, "retry"],
    ["is with a copy that is not ready", { greeting: { isReady: false } }, "fetched"],
    ["is with a reader", {}, "fetched", demoteAnn],
    ["brings the history", {}, "history fetched filled equal retry"],
    [
      "brings no history",
      {},
      "history equal retry",
      ({ history }) => history.mockResolvedValue(false),
    ],
  ])("of a new copy that %s", async ([, session, follows, before]) => {
    const both = await pair("filling");
    before?.(both);
    expect(await both.ends(session)).toBe(follows);
  });

  const leaving = { greeting: { isReady: false } };
  test.for<Case>([
    ["is equal", {}, "fetched equal"],
    ["is only complete", { equal: false }, "fetched"],
    ["leaves out the peer's future", { greeting: future }, "retry"],
    ["leaves out its own future", {}, "fetched", writeAhead],
    ["is with a reader", {}, "fetched", demoteAnn],
    ["is with a copy that is not ready", leaving, "fetched"],
    ["is with a copy that waits for a receipt", leaving, "history fetched retry", awaitAnn],
    ["is with a writer that waits for a receipt", {}, "fetched equal", awaitAnn],
    [
      "has not brought a vector that it needs",
      {},
      "fetched equal retry",
      ({ sync }) => vi.spyOn(sync.deletions, "needsVectorOf").mockReturnValue(true),
    ],
  ])("of a ready copy that %s", async ([, session, follows, before]) => {
    const both = await pair("ready");
    before?.(both);
    expect(await both.ends(session)).toBe(follows);
  });

  test("fills a copy without any history if it is not sharded, or this node keeps none", async () => {
    const unsharded = await pair("filling", { isSharded: false });
    expect(await unsharded.ends()).toBe("fetched filled equal");
    const without = await pair("filling");
    Object.assign(without.sync, { history: undefined });
    expect(await without.ends()).toBe("fetched filled equal");
    expect(without.sync.greeting().hasHistory).toBe(false);
  });

  test("that never opened is tried again only for a receipt", async () => {
    const both = await pair("ready");
    const { ann, sync, retries } = both;
    const report = { peer: ann.peer, code: undefined } as SessionReport;
    sync.onSessionEnded(report, undefined);
    expect(retries).not.toHaveBeenCalled();
    awaitAnn(both);
    sync.onSessionEnded(report, undefined);
    expect(retries).toHaveBeenLastCalledWith(ann.peer);
  });

  const refused = { equal: false, orphan: "a" };
  const elsewhere = { ...refused, greeting: { writersHash: "another policy" } };
  test.for<[string, "read" | "write", Session[], boolean]>([
    ["a batch is refused twice", "read", [refused, refused], true],
    ["it is refused once", "read", [refused], false],
    ["two batches are refused", "read", [refused, { ...refused, orphan: "b" }], false],
    ["the copies were equal in between", "read", [refused, {}, refused], false],
    ["the batch is taken", "read", [{ orphan: "a" }, refused], false],
    ["nothing is refused", "read", [{ equal: false }, { equal: false }], false],
    ["the writer has another policy", "read", [elsewhere, elsewhere], false],
    ["it may write itself", "write", [refused, refused], false],
  ])("makes a reader refill, or not, if %s", async ([, access, sessions, refills]) => {
    const { group, bob, sync, ends } = await pair("ready", { isConnected: true });
    group.set(rule(bob.peer, access));
    let follows = "";
    for (const session of sessions) follows = await ends(session);
    expect(sync.hasOrphans).toBe(refills);
    const isFirstRefusal = access === "read" && !refills && sessions.at(-1)!.orphan !== undefined;
    expect(follows.includes("retry")).toBe(isFirstRefusal);
  });
});

describe("a receipt for a batch", () => {
  function bundleOf(node: number, aheadMs = 0): Uint8Array {
    const [writer, network] = [testWriter(`node ${node}`), fromHex(id)];
    const header = { writer, network, namespace: scopeNamespace, stamp: stampOf(wallMs + aheadMs) };
    return makeBatch({ ...header, entries: [register("key", "v")] }).bundle();
  }

  const ask = ({ group, ann, sync }: Pair, bundle = bundleOf(3)): Promise<boolean> =>
    group.finish(sync.receipts.give(ann.peer, bundle));

  test("says that it is on disk, and the batch is passed on once", async () => {
    const both = await pair("ready");
    const { group, ann, bob, sync, retries } = both;
    const cat = group.add(5);
    bob.connect(cat);
    sync.updateNeighbours();
    await group.pass(1_000);
    sync.updateNeighbours();
    await group.pass(1_000);
    retries.mockClear();
    const pushes = vi.spyOn(cat.held.sync, "onPush");
    const push = { kind: "push", scope: id, informed: [], bundle: bundleOf(3) } as const;
    for (let count = 0; count < 2; count++) await sync.onPush(push, ann.peer);
    expect([await ask(both), bob.hasFlushed("key")]).toEqual([true, true]);
    await group.pass(100);
    expect([pushes.mock.calls.length, retries.mock.calls.length]).toEqual([1, 0]);
    expect(bob.penalties).toEqual([]);
  });

  test("is refused for damaged bytes, with a penalty", async () => {
    const both = await pair("ready");
    expect(await ask(both, bundleOf(3).slice(0, -1))).toBe(false);
    expect(both.bob.penalties).toEqual([both.ann.peer]);
  });

  test("is refused for a batch from the future, which a session brings later", async () => {
    const both = await pair("ready");
    expect(await ask(both, bundleOf(3, 120_000))).toBe(false);
    expect(both.retries).toHaveBeenCalledWith(both.ann.peer);
  });

  test.for<[string, (both: Pair) => unknown]>([
    ["has stopped", ({ sync }) => sync.stop()],
    ["may still have to move its own timestamps", (both) => writeAhead(both, false)],
  ])("is refused by a copy that %s", async ([, before]) => {
    const both = await pair("ready");
    before(both);
    expect(await ask(both)).toBe(false);
    expect(both.bob.keys).not.toContain("key");
  });

  test("is refused by a copy that stops while it flushes", async () => {
    const both = await pair("ready");
    both.sync.copy.store.flushed = async () => both.sync.stop();
    expect(await ask(both)).toBe(false);
  });

  test("is refused if the sender loses its access while the store is congested", async () => {
    const both = await pair("ready");
    const { group, ann, bob, sync } = both;
    const deny = (): void => group.set(rule(ann.peer, "none"));
    Object.assign(sync.copy.store, { congestion: () => bob.clock.sleep(10).then(deny) });
    expect(await ask(both, bundleOf(5))).toBe(false);
    expect(bob.keys).toEqual([]);
  });
});
