/**
 * The flags that a command accepts, but that have no effect in some combination. They cause a warning and no error, since scripts for
 * earlier releases must keep running. A flag whose wish is met anyway, such as `--yes` without a question, is not listed.
 */
import type { Command } from "./command.ts";

type Given = { readonly flags: ReadonlySet<string>; readonly args: readonly string[] };

/** Returns the case in words if it applies, such as "with --follow". */
type Case = (given: Given) => string | false;

const withFlag =
  (flag: string): Case =>
  ({ flags }) =>
    flags.has(flag) && `with ${flag}`;

const withoutFlag =
  (flag: string): Case =>
  ({ flags }) =>
    !flags.has(flag) && `without ${flag}`;

const withAction =
  (...actions: readonly string[]): Case =>
  ({ args: [action = ""] }) =>
    actions.includes(action) && `with ${action}`;

const withStdinAt =
  (index: number): Case =>
  ({ args }) =>
    args[index] === "-" && "when - reads stdin";

const memberChanges = ["forget", "readmit", "promote", "tag"];

/** For each command, flags with the case in which it ignores them. */
export const ignoredFlags: Readonly<Record<string, readonly (readonly [string, Case])[]>> = {
  up: [
    ["--detach --join --root-key --public-dht --lifeline", withFlag("--check")],
    ["--lifeline", withFlag("--detach")],
  ],
  status: [
    ["--watch --interval", withFlag("--check")],
    ["--interval", withoutFlag("--watch")],
  ],
  invite: [
    ["--uses --expires --admin --untrusted --recovery --tag --qr", withAction("ls", "revoke")],
    ["--qr", withFlag("--json")],
  ],
  members: [
    ["--watch --status --tag --label --addresses", withAction("remove", ...memberChanges)],
    ["--root-key --void --wait", ({ args: [action = "ls"] }) => action === "ls" && "in a listing"],
    ["--void", withAction(...memberChanges)],
    ["--addresses", (given) => !given.flags.has("--json") && withFlag("--watch")(given)],
  ],
  peers: [["--dht", withFlag("--find")]],
  "set ls": [["--long", ({ args }) => args.length === 0 && "without the name of a set"]],
  "log append": [["--file", (given) => given.flags.has("--lines") && withStdinAt(1)(given)]],
  "log tail": [["--before", withFlag("--follow")]],
  "service expose": [["--remote", withFlag("--unix")]],
  "service forward": [["--policy", withFlag("--remove")]],
  "share add": [["--links", withStdinAt(0)]],
  run: [["--replace", withoutFlag("--out")]],
  "testnet link": [["--latency --jitter --loss --rate --stall --reset", withFlag("--clear")]],
  "testnet partition-test": [["--nodes", withFlag("--split")]],
  "maelstrom test": [["--nemesis-interval", withoutFlag("--nemesis")]],
};

/** Returns a warning for each flag of a parsed command that will have no effect. */
export function ignoredFlagWarnings(command: Command): string[] {
  const given = { flags: new Set(givenFlags(command)), args: command.args };
  const warnings = new Map<string, string>();
  for (const [flags, caseOf] of ignoredFlags[command.path] ?? []) {
    const when = caseOf(given);
    for (const flag of flags.split(" ")) {
      if (when && given.flags.has(flag) && !warnings.has(flag))
        warnings.set(flag, `warning: ${flag} has no effect ${when}`);
    }
  }
  return [...warnings.values()];
}

/** Returns the long names of the flags on the command line, including global ones. */
function givenFlags(command: Command | null): string[] {
  if (command === null) return [];
  const own = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .flatMap(({ long }) => long ?? []);
  return [...own, ...givenFlags(command.parent as Command | null)];
}
