/** Leaving on a node without peers. Spies stand for the other members' answers. */
import { expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { valueFromJson } from "../../../../src/core/value.ts";
import { registerEntry } from "../../../../src/crdt/register.ts";
import { type Lack, nothing } from "../../../../src/durability/amount.ts";
import type { DataReport } from "../../../../src/durability/auditor.ts";
import { DiskThread } from "../../../../src/features/files/folders/disk/disk-thread.ts";
import { Folder, type FolderContext } from "../../../../src/features/files/folders/folder.ts";
import { Folders } from "../../../../src/features/files/folders/folders.ts";
import { SourceSearch } from "../../../../src/features/files/folders/source-search.ts";
import type { Notices } from "../../../../src/features/safety/notices/notices.ts";
import { scopeNamespace } from "../../../../src/private-namespaces/genesis.ts";
import type { Policy } from "../../../../src/private-namespaces/policy.ts";
import { testWriter } from "../../../../harness/state.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { versionOf } from "./versions-of-test.ts";

type Situation = {
  /** The only other holder. */
  readonly other?: "writer" | "reader" | "none";
  /** What it lacks, and how long before the call it said so. */
  readonly lacks?: Lack;
  readonly ageMs?: number;
  /** This node's one path, in the notation of `contentOf`. No member serves it. */
  readonly path?: string;
  readonly isReceived?: boolean;
  readonly access?: "write" | "read";
  readonly isFilling?: boolean;
  readonly hasValues?: boolean;
  readonly isWithout?: "held" | "policy";
  readonly purgeFails?: "CONFLICT" | "STORE_FAILED";
  readonly force?: boolean;
  readonly dryRun?: boolean;
};

const peer = testWriter("other").identity.peer;
const behind = { lacks: { items: 1, bytes: 4 } };

async function leaving(situation: Situation) {
  const { other = "writer", lacks = nothing, ageMs = -1_000, path = "text" } = situation;
  const context = await createFeatureContext();
  const { clock, identity, node } = context;
  const notices = { onChange: () => undefined } as unknown as Notices;
  const folders = new Folders(
    { ...context, disks: new DiskThread(), rateLimiters: {} } as unknown as FolderContext,
    notices,
  );
  onTestFinished(async () => {
    await folders.stop();
    context.stop();
    vi.restoreAllMocks();
  });
  vi.spyOn(Folder.prototype, "update").mockResolvedValue();
  vi.spyOn(Folder.prototype, "saveJournal").mockResolvedValue();
  vi.spyOn(SourceSearch.prototype, "run").mockResolvedValue();
  const folder = await folders.add("notes", { path: temporaryFolder() });
  const held = folder.held!;
  const author = situation.isReceived ? peer : identity.peer;
  folder.open().index.setBase("x", { ...versionOf(path), author });
  if (situation.hasValues)
    await held.serve().node.write(scopeNamespace, [registerEntry("key", valueFromJson("1"))]);

  const others = other === "none" ? [] : [peer];
  vi.spyOn(folder, "policy", "get").mockReturnValue({
    genesis: folder.policy!.genesis,
    holders: () => [identity.peer, ...others],
    keepers: () => [],
    isReadyWriter: (each: string) => each === identity.peer || other === "writer",
  } as unknown as Policy);
  vi.spyOn(held, "access", "get").mockReturnValue(situation.access ?? "write");
  vi.spyOn(held.current, "isReady", "get").mockReturnValue(!situation.isFilling);
  vi.spyOn(held, "handOver").mockResolvedValue(true);
  if (situation.isWithout) vi.spyOn(folder, situation.isWithout, "get").mockReturnValue(undefined);
  const holders = others.map((each) => {
    return { peer: each, contact: "offline", lacks, checkedAt: clock.wallMs() - ageMs };
  });
  const report = { kind: "folder", name: "notes", onlyHere: lacks, incoming: nothing, holders };
  vi.spyOn(node.durability, "check")
    .mockResolvedValue([])
    .mockResolvedValueOnce([report as unknown as DataReport]);
  const purge = vi.spyOn(node.scopes, "purge").mockResolvedValue();
  if (situation.purgeFails) purge.mockRejectedValue(new CoterieError(situation.purgeFails, "no"));

  const { force = false, dryRun = false } = situation;
  const failure = await folders.leave("notes", { force, dryRun, signal: AbortSignal.any([]) }).then(
    ({ notes }) => {
      expect(notes ?? []).toEqual([]);
    },
    (error: CoterieError) => error,
  );
  return { failure, isBound: folders.list().length > 0, purges: purge.mock.calls.length };
}

test.each<[string, Situation]>([
  ["another writer has just confirmed everything", {}],
  ["the user insists", { ...behind, force: true }],
  ["this node may only read", { ...behind, access: "read", other: "reader" }],
  ["its copy is still filling", { ...behind, isFilling: true }],
  ["its files are by others", { ...behind, isReceived: true }],
  ["its own files are empty", { ...behind, path: "" }],
  ["it has made only directories", { ...behind, path: "/" }],
])("leaving gives up the copy if %s", async (_when, situation) => {
  expect(await leaving(situation)).toEqual({ failure: undefined, isBound: false, purges: 1 });
});

test.each<[string, Situation]>([
  ["no other member has a copy", { ...behind, other: "none" }],
  ["the others may only read", { other: "reader" }],
  ["the namespace also has other data", { hasValues: true }],
  ["the namespace is no longer known", { isWithout: "policy", access: "read" }],
  ["the copy is gone already", { isWithout: "held" }],
])("leaving purges nothing if %s", async (_when, situation) => {
  expect(await leaving(situation)).toEqual({ failure: undefined, isBound: false, purges: 0 });
});

test.each<[string, Situation]>([
  ["the other member lacks a file", behind],
  ["the other member cannot tell", { lacks: { ...nothing, reason: "the folder is paused" } }],
  ["the confirmation is older than the call", { ageMs: 1_000 }],
])("leaving is refused if %s", async (_when, situation) => {
  const failure = { code: "CONFLICT", message: expect.stringContaining("may lack changes") };
  expect(await leaving(situation)).toMatchObject({ failure, isBound: true, purges: 0 });
  // No member is online. On a metered network, asking would also cost the user.
  expect(SourceSearch.prototype.run).not.toHaveBeenCalled();
});

test("a dry run changes nothing", async () => {
  expect(await leaving({ dryRun: true })).toEqual({ failure: undefined, isBound: true, purges: 0 });
});

test.each([
  ["CONFLICT", "may lack changes"],
  ["STORE_FAILED", "no"],
] as const)("the folder stays if the purge fails with %s", async (code, text) => {
  const failure = { code, message: expect.stringContaining(text) };
  expect(await leaving({ purgeFails: code })).toMatchObject({ failure, isBound: true });
});
