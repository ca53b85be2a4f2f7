import { execFileSync } from "node:child_process";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { root } from "../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

test("cached code is used, unless it is damaged or its source has changed", () => {
  const folder = temporaryFolder();
  const script = join(folder, "script.js");
  const program = `
    import * as cache from ${JSON.stringify(pathToFileURL(join(root, "dist/code-cache.js")))};
    const result = cache.runCached(new URL(${JSON.stringify(pathToFileURL(script))}))();
    console.log(result, cache.canImproveCodeCache() ? "compiled" : "cached");
    await cache.saveCodeCache(true);`;
  const env = { ...process.env, NODE_COMPILE_CACHE: folder };
  const run = () =>
    execFileSync(process.execPath, ["--input-type=module", "-e", program], {
      env,
      encoding: "utf8",
    }).trim();
  writeFileSync(script, "() => 'one'");
  expect([run(), run()]).toEqual(["one compiled", "one cached"]);
  writeFileSync(script, "() => 'two'");
  expect(run()).toBe("two compiled");
  const file = join(folder, globSync("**/*.cache", { cwd: folder })[0]!);
  writeFileSync(file, readFileSync(file, "latin1").replace("two", "bad"), "latin1");
  expect(run()).toBe("two compiled");
});
