/** How risks change the events of a sync. wipe-check.ci.test.ts has the real risks, and follows their fixes. */
import { expect, test } from "vitest";
import type { WipeRisk } from "../../../../src/features/framework/feature.ts";
import type { SyncProgress } from "../../../../src/features/safety/sync/schema.ts";
import { withWipeRisks } from "../../../../src/features/safety/sync/wipe-check.ts";

type Facts = {
  readonly risks?: readonly WipeRisk[];
  readonly codes?: readonly string[];
  readonly dataSets?: readonly object[];
  readonly isSelected?: boolean;
};

function eventOf(
  outcome: SyncProgress["outcome"],
  { risks = [], codes = [], dataSets = [], isSelected = false }: Facts,
): SyncProgress {
  const problems = () => codes.map((code) => ({ code, message: code }));
  const features = new Map([["some", { problems, wipeRisks: () => risks }]]);
  const node = { durability: { dataSets: () => dataSets } };
  const context = { daemon: { features: () => features }, node } as never;
  return withWipeRisks(context, isSelected ? () => true : undefined, { outcome } as SyncProgress);
}

const obstacle = { message: "a council", fix: "add a voter" };
const risks = [obstacle, { message: "a job" }];

test("a risk with a fix fails a sync, and is the reason only if the data was in time", () => {
  const failed = { outcome: "timeout", obstacles: [obstacle], notices: ["a job"] };
  expect(eventOf("synced", { risks })).toEqual({ ...failed, isBlocked: true });
  expect(eventOf("timeout", { risks })).toEqual(failed);
});

test("the node's risks end no wait, and do not concern a sync of selected data", () => {
  expect(eventOf("waiting", { risks })).toEqual({ outcome: "waiting" });
  expect(eventOf("synced", { risks, isSelected: true })).toEqual({ outcome: "synced" });
});

test("only the warnings about data that has stopped syncing are repeated", () => {
  expect(eventOf("synced", { codes: ["NAMESPACE_REMOVED", "INVARIANT_VIOLATED"] })).toEqual({
    outcome: "synced",
    notices: ["NAMESPACE_REMOVED"],
  });
});

test.each([
  [false, false, { outcome: "synced" }],
  [true, true, { outcome: "synced", notices: [expect.stringContaining("recover @pay")] }],
  [true, false, { outcome: "timeout", isBlocked: true, obstacles: [expect.anything()] }],
])("data that needs the root key: %s, which was shown: %s", (isNeeded, wasShown, event) => {
  const key = { needsRootKey: () => isNeeded, wasRootKeyShown: () => wasShown };
  const dataSets = [{ kind: "namespace", name: "@pay", ...key }];
  expect(eventOf("synced", { dataSets, isSelected: true })).toEqual(event);
});
