/**
 * Kills a daemon with -9 again and again while a watcher resumes at its cursor: `npm run bench -- watch [--kills 20]`.
 * The exit code is 0 only if no final state was missed and none was reported twice.
 */
import { watchRounds } from "../../test/daemon/watch-rounds.ts";
import { withTemporaryFolder } from "../measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({ options: { kills: { type: "string", default: "20" } } });
const { kills, events, missed, repeated } = await withTemporaryFolder((folder) =>
  watchRounds(folder, Number(values.kills)),
);
console.log(
  `${kills} kills, ${events} events, ${missed.length} final states missed, ${repeated} reported twice`,
);
for (const key of missed) console.log(`  missed: ${key}`);
process.exitCode = missed.length === 0 && repeated === 0 ? 0 : 1;
