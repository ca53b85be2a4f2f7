import { expect, test } from "vitest";
import { absent, type Content } from "../../../../src/features/files/folders/model/content.ts";
import {
  type Absence,
  type Comeback,
  recall,
} from "../../../../src/features/files/folders/model/recall.ts";

const file = (hash: string): Content => ({ kind: "file", hash, size: 1, isExecutable: false });

const version = (number: number) => ({
  content: file(`v${number}`),
  vector: { ann: `${number}`.padStart(16, "0") },
  author: "ann",
  atMs: number,
  mtimeMs: number,
  isMerge: false,
  stat: { mtimeMs: number },
});

type Case = Partial<Comeback<ReturnType<typeof version>> & Absence>;

const missing = { content: absent };
const newer = { content: file("other"), stat: { mtimeMs: 9 } };
const older = { content: file("other"), stat: { mtimeMs: 0 } };

// Unless a case says otherwise, a writer left with version 2, still has it, and finds 3 live.
test.each<[string, string, Case]>([
  ["an untouched file", "resume 2", {}],
  ["a version from a backup", "resume 1", { disk: version(1) }],
  ["a version put back in sight", "resume 2", { disk: version(1), wasSeen: true }],
  ["an edit", "resume 2", { disk: newer }],
  ["an edited ignore file", "forget", { disk: newer, path: ".coterieignore" }],
  ["an older file", "forget", { disk: older }],
  ["an older file after a rollback", "forget", { disk: older, cause: "rollback" }],
  ["an older file that was ignored", "resume 2", { disk: older, cause: "ignored" }],
  ["an older file saved in sight", "resume 2", { disk: older, wasSeen: true }],
  ["a missing file", "forget", { disk: missing }],
  ["a missing ignored file", "forget", { disk: missing, cause: "ignored" }],
  ["a gap in an ignored directory", "resume 2", { disk: missing, cause: "ignored", within: "d" }],
  ["a missing file after a rollback", "resume 2", { disk: missing, cause: "rollback" }],
  ["a missing ignore file", "forget", { disk: missing, cause: "rollback", path: ".coterieignore" }],
  ["a deletion in sight", "resume 2", { disk: missing, wasSeen: true }],
  ["a deletion without its entry", "wait", { disk: missing, wasSeen: true, live: [] }],
  ["a file without its entry", "wait", { live: [version(1)] }],
  ["a file whose entry no writer has", "republish 2", { live: [], awaitsWriters: false }],
  ["an edit without its entry", "republish 2", { disk: newer, live: [] }],
  ["a reader's file without its entry", "forget", { live: [], mayWrite: false }],
])("%s: %s", (_, expected, { cause = "joined", within, wasSeen, ...rest }) => {
  const decision = recall({
    path: "d/x",
    disk: version(2),
    shelved: { base: version(2), cause, within, wasSeen },
    earlier: [version(1)],
    live: [version(3)],
    mayWrite: true,
    awaitsWriters: true,
    ...rest,
  });
  const base = "base" in decision ? ` ${decision.base.atMs}` : "";
  expect(decision.kind + base).toBe(expected);
});

test("an untouched file waits for the entry that ended its rival", () => {
  const stamp = (ms: number) => (BigInt(ms) << 16n).toString(16).padStart(16, "0");
  const base = { ...version(2), vector: { ann: stamp(2), carl: stamp(5) } };
  const deletion = { ...version(3), content: absent, vector: { ann: stamp(2), bob: stamp(3) } };
  const rival = { ...version(4), vector: { carl: stamp(4) } };
  const decide = (...live: Comeback<typeof base>["live"]) =>
    recall({
      path: "x",
      disk: base,
      shelved: { base, cause: "rollback" },
      earlier: [],
      live,
      mayWrite: true,
      awaitsWriters: true,
    }).kind;
  expect([decide(deletion), decide(deletion, rival)]).toEqual(["resume", "wait"]);
});
