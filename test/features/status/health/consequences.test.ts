import { expect, test } from "vitest";
import {
  failure,
  independent,
  type Problem,
  warning,
} from "../../../../src/features/framework/problem.ts";
import { causesOf, problemRegistry } from "../../../../src/features/framework/problem-registry.ts";
import { markConsequences } from "../../../../src/features/status/health/consequences.ts";
import { splitHeadline } from "../../../../src/features/status/health/shown-problems.ts";

const error = (code: string): Problem => ({ code, severity: "error", message: code, fix: "" });
const marked = (...problems: Problem[]): string[] =>
  markConsequences(problems).map(({ code, causedBy }) => (causedBy ? `${code}<${causedBy}` : code));

const removed = failure("NOT_ADMITTED", "this node was removed", "ask an admin");
const alone = error("NODE_ALONE");
const noMajority = error("COUNCIL_LACKS_VOTERS");
const conflicts = warning("FOLDER_CONFLICTS", "1 conflict", "");

test("a consequence names the root cause, and follows it in the list", () => {
  expect(marked(conflicts, noMajority, alone, removed)).toEqual([
    "NOT_ADMITTED",
    "COUNCIL_LACKS_VOTERS<NOT_ADMITTED",
    "NODE_ALONE<NOT_ADMITTED",
    "FOLDER_CONFLICTS",
  ]);
});

test("a consequence is hidden only while its cause stands", () => {
  expect(marked(noMajority, alone)).toEqual(["NODE_ALONE", "COUNCIL_LACKS_VOTERS<NODE_ALONE"]);
  expect(marked(noMajority, error("STORE_READ_ONLY"))).toEqual([
    "COUNCIL_LACKS_VOTERS",
    "STORE_READ_ONLY",
  ]);
});

test("a problem with a cause of its own, or with a plugin's code, is never hidden", () => {
  expect(marked(alone, independent(noMajority), error("constructor"))).toEqual([
    "NODE_ALONE",
    "COUNCIL_LACKS_VOTERS",
    "constructor",
  ]);
});

test("a warning hides nothing", () => {
  const heldBack = warning("ENTRIES_HELD_BACK", "", "");
  expect(marked(warning("CLOCK_WRONG", "", ""), heldBack)).toContain("ENTRIES_HELD_BACK");
  expect(marked(error("CLOCK_WRONG"), heldBack)).toContain("ENTRIES_HELD_BACK<CLOCK_WRONG");
});

test("people see the headline's fix and the independent problems", () => {
  const problems = markConsequences([alone, removed, conflicts]);
  expect(splitHeadline({ summary: "This node was removed.", problems })).toEqual({
    headline: removed,
    others: [conflicts],
  });
});

const codes = Object.keys(problemRegistry);

test("each cause in the registry is a code that can be an error, and none follows from itself", () => {
  const errors = Object.entries(problemRegistry).filter(([, each]) => each.severity !== "warning");
  expect(errors.map(([code]) => code)).toEqual(expect.arrayContaining(codes.flatMap(causesOf)));
  for (const code of codes) {
    const ancestors = new Set(causesOf(code));
    for (const ancestor of ancestors) for (const cause of causesOf(ancestor)) ancestors.add(cause);
    expect(ancestors).not.toContain(code);
  }
});

test("nothing hides a problem that tells of lost, damaged or exposed data", () => {
  const losses = codes.filter((code) =>
    /DAMAGED|REPAIR|ROLLED_BACK|FORKED|ERASED|DROPPED|EVICTED|FILES_LOST|SET_ASIDE|REMOVED|DELETIONS|CONFLICTS|SUSPECT_CHANGE|MISSED|PROTECTION|INVARIANT|^UNTRUSTED|^KEEPER/.test(
      code,
    ),
  );
  const all = markConsequences(codes.map(error));
  expect(all.filter(({ code, causedBy }) => causedBy && losses.includes(code))).toEqual([]);
});

test("a healthy node's warning is no headline, and fault injection is no warning", () => {
  const problems = [warning("FAULTS_ENABLED", "", ""), conflicts];
  expect(splitHeadline({ summary: "Both members agree.", problems })).toEqual({
    others: [conflicts],
  });
});
