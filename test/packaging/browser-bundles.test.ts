import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";

test("what browsers load uses nothing newer than the browsers that the manual names", () => {
  const files = globSync("dist/{web,ui,testnet-ui}/*.js", { cwd: root });
  expect(files.length).toBeGreaterThanOrEqual(4);
  const tooNew = /\.getOrInsert|Symbol\.(?:asyncD|d)ispose|\bTemporal\./;
  // Where the symbol is missing, its definition only adds a property named "undefined".
  const definitions = /(?:\basync|,)\s*\[Symbol\.asyncDispose\]/g;
  const codeOf = (file: string) =>
    readFileSync(join(root, file), "utf8").replaceAll(definitions, "");
  expect(files.filter((file) => tooNew.test(codeOf(file)))).toEqual([]);
});
