import { expect, onTestFinished, test } from "vitest";
import { displayWidth, noPaint } from "../../../../src/cli/table.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { groupHealth, judgeGroup } from "../../../../src/features/status/health/group-health.ts";
import { groupLines, plainGroupLines } from "../../../../src/features/status/health/group-page.ts";
import { healthLimits } from "../../../../src/features/status/health/limits.ts";
import { decodeReport, reportFor } from "../../../../src/features/status/health/member-report.ts";
import type { MemberHealth, MemberReport } from "../../../../src/features/status/health/schema.ts";
import type { Problem } from "../../../../src/features/framework/problem.ts";
import { testWriter } from "../../../../harness/state.ts";
import { peerA } from "../../../support/canned-answers.ts";
import { createFeatureContext, grantTo } from "../../../support/feature-context.ts";

const report: MemberReport = {
  healthy: true,
  summary: "Fine.",
  system: "darwin-arm64",
  freeBytes: 2 ** 40 - 2 ** 30,
  uptimeMs: 1,
  data: "unconfirmed",
  problems: [],
};
const encode = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));

function member(name: string, rest: Partial<MemberHealth> = {}): MemberHealth {
  const about = {
    peerId: testWriter(name).identity.peer,
    name,
    self: false,
    version: "0.3.0",
    lastHeardAt: 0,
  };
  return { ...about, status: "alive", contact: "online", report, ...rest };
}

/** Asks a member for each of `answers`, and resolves with their contacts. */
async function contactsOf(answers: readonly (() => Promise<Uint8Array>)[]) {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const peers = answers.map((_, n) => testWriter(`m${n}`).identity.peer);
  context.admission.roster.add(peers.map((peer) => grantTo(peer)));
  for (const peer of peers) {
    context.members.setMetadata(peer, { name: "", version: "", offline: false });
    context.members.setStatus(peer, "alive");
  }
  const calls = { call: (peer: string) => answers[peers.indexOf(peer)]!() };
  const { members } = await groupHealth(
    context,
    calls,
    { timeoutMs: 20 },
    new AbortController().signal,
  );
  return peers.map((peer) => members.find(({ peerId }) => peerId === peer)?.contact);
}

test("an invalid answer counts as none, and spoils no other", async () => {
  const contacts = await contactsOf([
    async () => encode(report),
    async () => Buffer.from("{"),
    async () => encode({ ...report, summary: "x".repeat(10_000) }),
    () => Promise.reject(new CoterieError("NO_ROUTE", "old")),
  ]);
  expect(contacts).toEqual(["online", "silent", "silent", "silent"]);
});

test("a limited number of members is asked at once, and one deadline ends all", async () => {
  let asked = 0;
  const never = () => new Promise<Uint8Array>(() => void asked++);
  expect(new Set(await contactsOf(Array(40).fill(never)))).toEqual(new Set(["silent"]));
  expect(asked).toBe(healthLimits.askedAtOnceMax);
});

test("a member learns only the code of a problem that is not meant for it", async () => {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  const stuck: Problem = {
    code: "PUMP_STUCK",
    severity: "error",
    message: "/secret is stuck",
    fix: "kick /secret",
  };
  const problems = () => Array.from({ length: 100 }, () => stuck);
  const daemon = { ...context.daemon, features: () => new Map([["pump", { problems }]]) };
  const sent = await reportFor({ ...context, daemon }, peerA);
  expect(JSON.stringify(sent)).not.toContain("secret");
  expect(decodeReport(encode(sent))).toMatchObject({ healthy: false, summary: "Pump stuck." });
});

test.each<[string, Partial<MemberHealth>, boolean]>([
  ["is offline", { contact: "offline", status: "offline" }, true],
  ["has failed", { contact: "offline", status: "failed" }, false],
  ["does not answer", { contact: "silent" }, false],
  ["is unhealthy", { report: { ...report, healthy: false } }, false],
])("the verdict if a member %s", (text, rest, healthy) => {
  const nas = member("nas", { report: null, ...rest });
  expect(judgeGroup([member("ann"), nas])).toEqual({
    healthy,
    summary: `1 of 2 members is healthy; nas ${text}.`,
  });
  expect(judgeGroup([nas])).toEqual({ healthy: false, summary: `nas ${text}.` });
});

test("30 members fit 80x24, the troubled ones first, and their texts are escaped", () => {
  const odd = `\u001b[2J${"機".repeat(20)}`;
  const problems = [{ code: "X", severity: "warning", message: odd, fix: "" } as const];
  const members = [
    ...Array.from({ length: 28 }, (_, n) =>
      member(odd + n, { version: odd, report: { ...report, system: odd, problems } }),
    ),
    member("pi", { contact: "offline", status: "failed", report: null }),
    member("nas", { report: { ...report, healthy: false } }),
  ];
  const group = { ...judgeGroup(members), members };
  const look = { columns: 80, rows: 24, now: 3_500_000, paint: noPaint };
  const [lines, piped] = [groupLines(group, look), plainGroupLines(group, look)];
  expect(lines).toHaveLength(23);
  expect(lines.filter((line) => displayWidth(line) > 80)).toEqual([]);
  expect(lines.slice(3, 5).join("\n")).toMatch(/^nas +unhealthy .*\npi +failed 58 min /);
  expect(piped).toHaveLength(32);
  expect([...lines, ...piped].join("")).not.toContain("\u001b");
});
