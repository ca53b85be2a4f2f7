import { expect, test } from "vitest";
import { checkResult } from "../../../testnet/commands/chaos.ts";
import { subjectOf } from "../../../testnet/judge/model/check-history.ts";
import { findLeaks } from "../../../testnet/run/steps/status-report.ts";
import { codedError } from "../../support/coded-error.ts";

const members = { tookMs: 1, disagreements: [] };
const fine = { dir: "/net", convergedMs: 1, members, timeoutMs: 1_000, lost: [], leaked: [] };

test("chaos ends well, or says what is wrong by its exit code", async () => {
  expect(() => checkResult(fine)).not.toThrow();
  const loss = {
    kind: "lost",
    subject: subjectOf("register", "k"),
    what: "it is missing",
  } as const;
  const lost = [{ node: 2, losses: [loss] }];
  const error = await codedError(async () => checkResult({ ...fine, lost }), "PARTIAL");
  expect(error.message).toContain("node 2: lost: register k: it is missing");
  await codedError(async () => checkResult({ ...fine, leaked: ["node 1 grew"] }), "PARTIAL");
  await codedError(async () => checkResult({ ...fine, convergedMs: null }), "TIMEOUT");
  const disagreements = [1, 2].map((node) => ({ node, about: 0, says: "failed" as const }));
  const doubt = await codedError(
    async () => checkResult({ ...fine, members: { tookMs: 1_000, disagreements } }),
    "TIMEOUT",
  );
  expect(doubt.message).toBe("1 s after the last fault 1-2 say that 0 is failed");
});

test("more open files beside connections are a leak, and so is much more memory", () => {
  const before = { index: 0, rssBytes: 1e8, connections: 2, descriptors: 40 };
  expect(findLeaks([before], [{ ...before, connections: 20, descriptors: 60 }])).toEqual([]);
  expect(findLeaks([before], [{ ...before, descriptors: 73 }])).toHaveLength(1);
  expect(findLeaks([before], [{ ...before, rssBytes: 5e8 }])).toHaveLength(1);
});
