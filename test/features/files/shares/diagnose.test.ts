import { CID } from "multiformats/cid";
import { expect, test } from "vitest";
import { diagnose, type DiagnoseDeps } from "../../../../src/features/files/shares/diagnose.ts";

/** Each member is named after what it answers. */
test.each([
  { holders: ["present"], providers: ["present", "missing"], verdicts: ["ok", "warn"] },
  { holders: [], providers: ["missing", "present"], verdicts: ["warn", "ok"] },
  { holders: ["present"], providers: ["unknown"], verdicts: ["ok", "warn"] },
  { holders: [], providers: ["missing"], verdicts: ["warn", "fail"] },
  { holders: ["present", "missing"], providers: [], verdicts: ["ok", "fail"] },
  { holders: ["unknown"], providers: [], verdicts: ["fail"] },
])("holders $holders and providers $providers give $verdicts", async (given) => {
  const deps = {
    blocks: { has: () => false, usage: () => ({}) },
    dag: { isWhole: async () => false },
    shares: { holders: () => given.holders },
    candidates: { self: "self" },
    fetcher: { probe: async (_root: CID, copy: string) => ({ copy, detail: "" }) },
    providers: { find: async () => given.providers },
  } as unknown as DiagnoseDeps;
  const { signal } = new AbortController();
  const steps = await Array.fromAsync(diagnose(deps, CID.parse("bafkqaaa"), signal));
  const ofMembers = steps.filter(({ step }) => step === "member");
  expect(ofMembers.map(({ verdict }) => verdict)).toEqual(given.verdicts);
});
