/** The command line of `npm run sim`. It loads no simulation, since a planted bug must be in place first. */
import { readFileSync } from "node:fs";
import { parseFlags, refuse } from "../scripts/flags.ts";
import type { ModeFlag } from "./modes.ts";
import type { Story } from "./years/story.ts";

const modes: Record<ModeFlag, string> = {
  absence: "nodes stay away for longer than deletions are kept (otherwise in every tenth seed)",
  private: "a private namespace",
  sharded: "a sharded namespace",
  removals: "namespaces are removed and recreated",
  folders: "a synchronized folder",
  keepers: "laptops exchange a folder and keys through keepers, some of them hostile",
  sync: "a node is destroyed after coterie sync; also with --folders",
  copies: "a node loses its power during kv put --copies, or is destroyed after it",
  lifetimes: "keys expire after kv put --ttl",
  network: "members roam behind routers",
  years: "laptops live through two years; also with --private",
  rot: "disks damage stores, shares, folders, backups and JSON files",
  text: "authors edit one text at the same time, by every road to a merge",
  untrusted: "laptops meet seldom, beside untrusted servers that may be upgraded, or hostile",
  careless:
    "users delete, undo, import, roll back and work offline, and must get their values back once",
};
const combinations = new Set(["--folders --sync", "--private --years"]);
const modeFlags = Object.keys(modes) as ModeFlag[];

const help = `usage: npm run sim -- [MODE] [OPTIONS]

Modes (by default, the public state under faults):
${modeFlags.map((mode) => `  --${mode.padEnd(14)} ${modes[mode]}`).join("\n")}

Options:
  --seeds N        run N seeds (default: 1000, or no limit with --minutes)
  --from SEED      start at this seed (default: 1)
  --minutes M      end the search after this time
  --stop-at-first  end the search at the first failure
  --nodes N        the most nodes in the default mode and --absence (default: 10)
  --jobs N         worker processes (default: 2)
  --twice SHARE    repeat this share of the seeds to check determinism (default: 0.01)
  --plant NAME     plant a bug, to confirm that it is found
  --json           print the summary as JSON
  --seed SEED      run only this seed
  --story FILE     replay a story that --years printed
  --offline-starts N  with --years, measure a counter that is raised on so many offline starts
  --trace          print each event of --seed or --story

The exit code is 1 if a check failed, and 2 for a mistake in the command line.`;

export const { values } = parseFlags({
  help,
  options: {
    seeds: { type: "string" },
    from: { type: "string", default: "1" },
    nodes: { type: "string", default: "10" },
    jobs: { type: "string", default: "2" },
    twice: { type: "string", default: "0.01" },
    seed: { type: "string" },
    "offline-starts": { type: "string" },
    story: { type: "string" },
    minutes: { type: "string" },
    trace: { type: "boolean", default: false },
    plant: { type: "string" },
    private: { type: "boolean", default: false },
    sharded: { type: "boolean", default: false },
    removals: { type: "boolean", default: false },
    folders: { type: "boolean", default: false },
    keepers: { type: "boolean", default: false },
    sync: { type: "boolean", default: false },
    copies: { type: "boolean", default: false },
    lifetimes: { type: "boolean", default: false },
    network: { type: "boolean", default: false },
    years: { type: "boolean", default: false },
    rot: { type: "boolean", default: false },
    text: { type: "boolean", default: false },
    untrusted: { type: "boolean", default: false },
    careless: { type: "boolean", default: false },
    absence: { type: "boolean", default: false },
    "stop-at-first": { type: "boolean", default: false },
    json: { type: "boolean", default: false },
    /** Set for a worker: its place among the jobs. */
    worker: { type: "string" },
  },
});

export const chosenModes: readonly ModeFlag[] = modeFlags.filter((mode) => values[mode]);

export function readStory(file: string): Story {
  try {
    return JSON.parse(readFileSync(file, "utf8")) as Story;
  } catch (error) {
    return refuse(`cannot read the story ${file}: ${(error as Error).message}`);
  }
}

function checkWhole(
  name: "seed" | "from" | "seeds" | "nodes" | "jobs" | "offline-starts",
  min: number,
): void {
  const text = values[name];
  if (text === undefined) return;
  if (text === "" || !Number.isSafeInteger(Number(text)) || Number(text) < min)
    refuse(`--${name} takes a whole number of at least ${min}, not "${text}"`);
}

checkWhole("seed", 0);
checkWhole("from", 0);
checkWhole("seeds", 1);
checkWhole("nodes", 2);
checkWhole("jobs", 1);
checkWhole("offline-starts", 1);
if (values.minutes !== undefined && !(Number(values.minutes) > 0))
  refuse(`--minutes takes a positive number, not "${values.minutes}"`);
const chosen = chosenModes.map((mode) => `--${mode}`).join(" ");
if (chosenModes.length > 1 && !combinations.has(chosen)) refuse(`${chosen} cannot be combined`);
