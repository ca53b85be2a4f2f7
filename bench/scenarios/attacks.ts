/**
 * `npm run hostile [-- --seconds 10] [--faults 1000]`: hostile members attack honest nodes in every way that `test/hostile`
 * knows, for so many seconds each, and so many stores are damaged at random. Prints what each attack achieved. Exit code 1 if an
 * honest node was harmed. The test suites run the same for a shorter time.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    seconds: { type: "string", default: "10" },
    faults: { type: "string", default: "1000" },
  },
});
const env = {
  ...process.env,
  COTERIE_ATTACK_MS: String(1_000 * Number(values.seconds)),
  COTERIE_STORE_FAULTS: values.faults,
  COTERIE_ATTACK_REPORT: "1",
};
const vitest = join(import.meta.dirname, "../../node_modules/vitest/vitest.mjs");
// one after the other, since they share the cores
const args = [vitest, "run", "test/hostile", "--maxWorkers", "1", "--silent=false"];
const [code] = await once(spawn(process.execPath, args, { env, stdio: "inherit" }), "exit");
process.exitCode = code ?? 1;
