import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";

test("what browsers load uses nothing newer than the browsers that the manual names", () => {
  const files = globSync("dist/{web,ui,testnet-ui}/*.js", { cwd: root });
  expect(files.length).toBeGreaterThanOrEqual(4);
  const tooNew = /\.getOrInsert|Symbol\.(?:asyncD|d)ispose|\bTemporal\./;
  expect(files.filter((file) => tooNew.test(readFileSync(join(root, file), "utf8")))).toEqual([]);
});
