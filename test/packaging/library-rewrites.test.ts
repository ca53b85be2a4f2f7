import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { expect, test } from "vitest";
import { rewrite } from "../../scripts/library-rewrites.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a rewrite fails the build unless both its file and its text match", async () => {
  const input = join(temporaryFolder(), "library.js");
  writeFileSync(input, 'export default "before";');
  const bundle = (file: RegExp, pattern: RegExp) =>
    build({ input, write: false, plugins: [rewrite(file, [pattern, "after"])] });
  expect((await bundle(/library\.js$/, /before/)).output[0].code).toContain('"after"');
  await expect(bundle(/library\.js$/, /other/)).rejects.toThrow("does not contain");
  await expect(bundle(/moved\.js$/, /before/)).rejects.toThrow("no bundled file");
});
