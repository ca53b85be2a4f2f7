/** Checks whole lives of councils in virtual time: `npm run bench -- council-lives [--lives 1000] [--first 1]`. The exit code is 1 if one is wrong. */
import { runLife } from "../../test/features/data/council/lives.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: { lives: { type: "string", default: "1000" }, first: { type: "string", default: "1" } },
});
const events: Record<string, number> = {};
let wrong = 0;
for (let index = 0; index < Number(values.lives); index++) {
  const seed = Number(values.first) + index;
  const { happened, problem } = await runLife(seed);
  for (const [event, times] of Object.entries(happened))
    events[event] = (events[event] ?? 0) + times;
  if (problem === undefined) continue;
  wrong++;
  console.log(`seed ${seed}: ${problem}`);
}
console.log(`${values.lives} lives: ${wrong} wrong`, events);
process.exitCode = wrong === 0 ? 0 : 1;
