import { expect, test } from "vitest";
import { encodeMemberUpdate, signRecord } from "../../../../src/membership/messages.ts";
import { network } from "../../../../harness/state.ts";
import { withTemporaryFolder } from "../../../support/measurement.ts";
import { measureOperations } from "./operations.ts";
import { otherMembers, populate } from "./population.ts";

test("a populated store is valid, and a push/pull carries all its members", async () => {
  const members = 30;
  const others = otherMembers(members);
  const identities = others.map(({ identity }) => identity);
  const { pushPullBytes, stateBytes } = await withTemporaryFolder(async (folder) => {
    await populate(folder, others);
    return measureOperations(folder, identities);
  });
  const record = signRecord({ incarnation: 1, offline: false }, identities[0]!, network);
  const recordBytes = encodeMemberUpdate({ record, suspected: false }).length;
  expect(Math.floor(pushPullBytes / recordBytes)).toBe(members);
  expect(stateBytes / others.length).toBeCloseTo(1_400, -2); // as on real daemons
});
