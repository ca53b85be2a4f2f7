import { expect, test } from "vitest";
import type { Problem } from "../../../../src/features/framework/problem.ts";
import { withProblems } from "../../../../src/features/status/health/problem-checks.ts";
import type { DoctorCheck } from "../../../../src/features/status/health/schema.ts";

const found = (code: string, severity: Problem["severity"], check?: string) => ({
  code,
  severity,
  message: "what is wrong",
  fix: "what to do",
  ...(check && { check }),
});
const check = (name: string, verdict: DoctorCheck["verdict"]): DoctorCheck => ({
  name,
  verdict,
  detail: "",
  remedy: null,
});
const lines = (checks: readonly DoctorCheck[]): string[] =>
  checks.map(({ name, verdict, causedBy }) => [verdict, name, causedBy ?? []].flat().join(" "));

test.each<[string, Problem["severity"], string, DoctorCheck["verdict"]]>([
  ["CLOCK_WRONG", "warning", "clock", "warn"],
  ["CLOCK_WRONG", "error", "clock", "fail"],
  ["DATA_DIR_UNREADABLE", "warning", "disk", "fail"],
  ["DISK_NEARLY_FULL", "warning", "disk", "fail"],
  ["FAULTS_ENABLED", "warning", "testing", "ok"],
  ["MEMBER_FAILED", "warning", "health", "warn"],
  ["MEMBER_INCOMPATIBLE", "warning", "versions", "fail"],
  ["NODE_ALONE", "error", "peers", "warn"],
  ["NOT_ADMITTED", "error", "membership", "fail"],
  ["PLUGIN_FAULTY", "warning", "plugins", "warn"],
  ["PORT_UNAVAILABLE", "warning", "health", "fail"],
  ["STATE_QUOTA", "warning", "state", "warn"],
  ["STORE_READ_ONLY", "error", "state", "fail"],
  ["STORE_REPAIRED", "warning", "damage", "warn"],
  ["TIMESTAMPS_AHEAD", "warning", "state", "warn"],
  ["TOKENS_UNREADABLE", "warning", "health", "fail"],
])(
  "%s as %s keeps the check and the verdict that scripts know: %s, %s",
  (code, severity, name, verdict) => {
    expect(withProblems([check(name, "ok")], [found(code, severity)])).toMatchObject([
      { name, verdict, code, detail: "what is wrong" },
    ]);
  },
);

test("a cause fails if it hides a failure, so that the exit code has a visible reason", () => {
  const problems = [
    found("COUNCIL_LACKS_VOTERS", "error", "councils"),
    found("NODE_ALONE", "error"),
  ];
  expect(lines(withProblems([check("peers", "warn"), check("lock", "ok")], problems))).toEqual([
    "fail peers",
    "fail councils NODE_ALONE",
    "ok lock",
  ]);
});

test("a plugin that is named like a check does not hide what that check has found", () => {
  const checks = withProblems([check("lock", "fail")], [found("DOOR_OPEN", "warning", "lock")]);
  expect(lines(checks)).toEqual(["warn lock", "fail lock"]);
});

test("a cause that hides only warnings still passes, and replaces a skipped check", () => {
  const problems = [found("NODE_ALONE", "error"), found("SHARE_LACKS_COPIES", "warning", "shares")];
  const checks = withProblems([check("shares", "skip")], problems);
  expect(lines(checks)).toEqual(["warn peers", "warn shares NODE_ALONE"]);
});
