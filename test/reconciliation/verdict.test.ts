import { expect, test } from "vitest";
import { limits } from "../../src/core/limits.ts";
import type { LastSync } from "../../src/reconciliation/last-sync.ts";
import {
  caseOf,
  type JudgedEntry,
  verdicts,
  type Witness,
} from "../../src/reconciliation/verdict.ts";
import { type Entry, mergeClasses } from "../../src/state/format/entry.ts";
import { register, stampOf, testWriter, wallMs, writerBytesOf } from "../../harness/state.ts";

const [writer, stamp, hash] = [writerBytesOf(testWriter("a")), stampOf(wallMs), new Uint8Array(32)];
const value: JudgedEntry = { namespace: "default", entry: register("k", "v"), writer, stamp, hash };
const witness: Witness = { horizon: stampOf(wallMs + 1_000), vouches: true };
const archivedAt = (at: bigint) => ({ entry: register("k"), writer, stamp: at, hash });
const archived = archivedAt(stamp + 1n);
const entry = (given: Partial<Entry>) => ({ entry: { ...value.entry, ...given } });
const inSys = (key: string) => ({ namespace: "sys", ...entry({ key }) });
const inSet = (given: Partial<Entry>) =>
  entry({ class: mergeClasses.multiValue, type: "set", ...given });
const fullContext = Array.from({ length: limits.contextWritersMax }, (_, index) => {
  return { writer: new Uint8Array(40).fill(index), stamp: 1n };
});

type Case = [
  what: string,
  verdict: string,
  judged: Partial<JudgedEntry>,
  witness?: Partial<Witness>,
  holder?: LastSync,
];

test.each<Case>([
  ["an old value that the witness took in", "presumed", {}],
  ["an element of a set", "presumed", inSet({})],
  ["a share", "presumed", { namespace: "shares" }],
  ["the offer of a service", "presumed", inSys("members/a/services/web")],
  ["a deletion", "keep", entry({ body: undefined })],
  ["a deletion before an archived one", "keep", entry({ body: undefined }), { archived }],
  ["an element with an epoch, whose deletion would stay", "keep", inSet({ epoch: 1n })],
  ["an element whose deletion would name too many", "keep", inSet({ context: fullContext })],
  [
    "a log item, whatever the archive has",
    "keep",
    entry({ class: mergeClasses.appendOnly, type: "log" }),
    { archived },
  ],
  ["a counter", "keep", entry({ class: mergeClasses.perWriter, type: "counter" })],
  ["a log item", "keep", entry({ class: mergeClasses.appendOnly, type: "log" })],
  ["a value as young as the horizon", "keep", {}, { horizon: stamp }, "unknown"],
  ["a statement", "keep", { namespace: "roster" }],
  ["an access rule", "keep", inSys("members/a/scopes/0a/deny")],
  ["a fork proof", "keep", inSys("forks/0a")],
  ["a value of an unknown type", "keep", entry({ type: "future.map" })],
  ["a value whose holder was in sync at the horizon", "keep", {}, {}, wallMs + 1_000],
  ["a value whose holder was last in sync just before", "presumed", {}, {}, wallMs + 999],
  ["a value on a new node", "keep", {}, {}, "never"],
  ["a value beyond the vector", "keep", {}, { vouches: false }],
  ["a value on a repaired node", "presumed", {}, {}, "unknown"],
  ["a value of which the witness has an older one", "keep", {}, { hasOlder: true }],
  ["a value before an archived deletion", "deleted", {}, { archived }, "never"],
  ["a value after an archived deletion", "keep", {}, { archived: archivedAt(stamp - 1n) }, "never"],
])("the verdict on %s is %s", (_, verdict, judged, known = {}, holder = wallMs) => {
  expect(verdicts[caseOf({ ...value, ...judged }, { ...witness, ...known }, holder)]).toBe(verdict);
});
