/**
 * `npm run test:wine:main [-- FILTER...]`: the tests of `npm test`, or the matching files of any tier, on Windows' Node under Wine 10.
 * They run in batches, each on a fresh wineserver, so that a crash of Wine costs one batch.
 */
import { execFileSync } from "node:child_process";
import { dirname, join, relative } from "node:path";
import { root } from "../../harness/daemon-process.ts";
import { pinnedNode, rolldownBinding, tar } from "./windows-programs.ts";
import { inCheckout, WinePrefix } from "./wine-prefix.ts";

const machines = 3;
const filesPerBatch = 20;
const silenceMs = 100_000;
const vitest = join(root, "node_modules/vitest/vitest.mjs");
const filters = process.argv.slice(2);
const projects = filters.length === 0 ? ["--project=fast"] : [];

const list = [vitest, "list", ...projects, "--filesOnly", ...filters, "--json"];
const listed: { file: string }[] = JSON.parse(execFileSync(process.execPath, list).toString());
const files = [...new Set(listed.map(({ file }) => relative(root, file)))].toSorted();

const env = {
  WINEPATH: [pinnedNode, tar].map((program) => inCheckout(dirname(program))).join(";"),
  NAPI_RS_NATIVE_LIBRARY_PATH: inCheckout(rolldownBinding),
  COTERIE_TEST_WINE: "1",
  VITEST_MAX_WORKERS: "1",
  NO_COLOR: "1",
};
const failed: string[] = [];

async function runBatches(): Promise<void> {
  const prefix = new WinePrefix(pinnedNode);
  const run = [inCheckout(vitest), "run", ...projects, "--reporter=verbose"];
  const options = { cwd: inCheckout(root), env, silenceMs };
  try {
    while (files.length > 0) {
      const batch = files.splice(0, filesPerBatch);
      await prefix.start();
      const { code, stdout, stderr } = await prefix.node([...run, ...batch], options);
      console.log(stdout + stderr);
      if (code !== 0) failed.push(`${code === null ? "Hung" : "Failed"}: ${batch.join(" ")}`);
      await prefix.stop();
    }
  } finally {
    await prefix.remove();
  }
}

await Promise.all(Array.from({ length: machines }, runBatches));
console.log(failed.join("\n") || "All batches passed.");
process.exitCode = failed.length === 0 ? 0 : 1;
