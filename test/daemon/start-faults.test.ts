import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { injectStartFaults } from "../../src/daemon/start-faults.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test.each([
  ["{", "not JSON"],
  ["[]", "does not describe faults"],
])("start faults of %s are refused and kept", async (text, reason) => {
  const file = join(temporaryFolder(), "start-faults.json");
  writeFileSync(file, text);
  await expect(injectStartFaults(undefined as never, file)).rejects.toMatchObject({
    code: "BAD_FORMAT",
    message: `${file}: ${reason}`,
    hint: "delete it",
  });
  expect(existsSync(file)).toBe(true);
});
