import { existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../harness/cli-terminal.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("passphrase set refuses while an upgrade's copy of the keys would stay in clear text", async () => {
  const folder = join(temporaryFolder(), "node");
  await runPiped(["init"], folder);
  const originals = join(folder, "originals", "schema-2");
  mkdirSync(originals, { recursive: true });
  const set = () => runPiped(["passphrase", "set"], folder, "correct horse battery staple\n");
  expect((await set()).err).toContain(originals);
  expect(existsSync(join(folder, "passphrase.key"))).toBe(false);
  rmSync(originals, { recursive: true });
  expect((await set()).code).toBe(0);
  expect(existsSync(join(folder, "passphrase.key"))).toBe(true);
});
