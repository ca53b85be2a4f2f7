import { expect, test } from "vitest";
import { Journal } from "../../../src/host/store/journal.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { takeViolations } from "../../support/violations.ts";

test("a closed journal does not use its descriptor, which another file may have by then", async () => {
  const journal = new Journal(temporaryFolder(), 1, 0);
  const closed = journal.close();
  expect(() => journal.append(Uint8Array.of(1))).toThrow("a closed journal is not written");
  expect(takeViolations()).toEqual(["a closed journal is not written"]);
  await closed;
});
