/**
 * The flags and arguments that have no effect in some combination, which is therefore a usage error. A flag whose wish is met anyway,
 * such as `--yes` without a question, is not listed.
 */
import { isDeepStrictEqual } from "node:util";
import type { Option } from "commander";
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

/** For each command, flags and `[arguments]` with the case in which it would ignore them. */
export const ignoredFlags: Readonly<Record<string, readonly (readonly [string, Case])[]>> = {
  up: [
    ["--detach --join --root-key --public-dht --lifeline", withFlag("--check")],
    ["--lifeline", withFlag("--detach")],
  ],
  status: [
    ["--watch --interval --verbose", withFlag("--check")],
    ["--interval", withoutFlag("--watch")],
  ],
  invite: [
    ["--uses --expires --admin --untrusted --recovery --tag --qr", withAction("ls", "revoke")],
    ["--fresh-docs", withAction("ls", "revoke")],
    ["--fresh-docs", withFlag("--recovery")],
    ["--qr", withFlag("--json")],
    ["[id]", withAction("ls")],
  ],
  members: [
    ["--watch --status --tag --label --addresses", withAction("remove", ...memberChanges)],
    ["--root-key --void --wait", ({ args: [action = "ls"] }) => action === "ls" && "in a listing"],
    ["--void", withAction(...memberChanges)],
    [
      "--fresh-docs",
      ({ args: [action = "ls"] }) => !/^(?:tag|readmit)$/.test(action) && `with ${action}`,
    ],
    ["[tags]", withAction("ls", "remove", "forget", "readmit", "promote")],
    ["--addresses", (given) => !given.flags.has("--json") && withFlag("--watch")(given)],
  ],
  peers: [
    ["--dht --gossip --providers", withFlag("--find")],
    ["--dht --gossip", withFlag("--providers")],
    ["--dht", withFlag("--gossip")],
  ],
  "set ls": [["--long", ({ args }) => args.length === 0 && "without the name of a set"]],
  "log append": [["--file", (given) => given.flags.has("--lines") && withStdinAt(1)(given)]],
  "log tail": [["--before", withFlag("--follow")]],
  "service expose": [
    ["--remote", withFlag("--unix")],
    [
      "--host-header",
      ({ flags }) => !flags.has("--http") && !flags.has("--health") && "without --http or --health",
    ],
  ],
  "service forward": [["--policy --allow-lan", withFlag("--remove")]],
  "service gateway": [["--listen --allow-lan --domain", withFlag("--remove")]],
  "share add": [["--links --include-ignored", withStdinAt(0)]],
  run: [
    ["--replace", withoutFlag("--out")],
    [
      "--links --include-ignored",
      ({ flags }) => !flags.has("--in") && !flags.has("--each") && "without --in or --each",
    ],
    ["--label --keep-order", withFlag("--detach")],
  ],
  "testnet up": [["--connections --sparse", withFlag("--no-daemon")]],
  "testnet link": [["--latency --jitter --loss --rate --stall --reset", withFlag("--clear")]],
  "testnet partition-test": [["--nodes --kinds", withFlag("--split")]],
  "maelstrom test": [
    ["--nemesis-interval", withoutFlag("--nemesis")],
    ["--latency-dist", withoutFlag("--latency")],
    ["--nodes", withFlag("--node-count")],
  ],
};

/** Says which flag or argument of a parsed command would have no effect, if any. */
export function ignoredWordProblem(command: Command): string | undefined {
  const given = { flags: new Set(givenFlags(command)), args: command.args };
  const shown = new Map([...given.flags].map((flag) => [flag, flag]));
  for (const [at, argument] of command.registeredArguments.entries())
    if (at < given.args.length) shown.set(`[${argument.name()}]`, JSON.stringify(given.args[at]));
  for (const [names, caseOf] of ignoredFlags[command.path] ?? []) {
    const word = names.split(" ").flatMap((name) => shown.get(name) ?? [])[0];
    const when = word !== undefined && caseOf(given);
    if (when) return `${word} has no effect ${when}`;
  }
  const repeated = command.options.find((option) => isOverridden(command, option));
  return repeated && `${repeated.long ?? repeated.short} is given twice, but takes only one value`;
}

/** True if the option has several values, and the last one alone gives the same result. */
function isOverridden(command: Command, option: Option): boolean {
  const texts = command.optionTexts.get(option) ?? [];
  if (new Set(texts).size < 2) return false;
  const last = texts.at(-1)!;
  const alone: unknown = option.parseArg?.(last, option.defaultValue) ?? last;
  const value: unknown = command.getOptionValue(option.attributeName());
  return typeof value !== "object" || isDeepStrictEqual(value, alone);
}

/** Returns the long names of the flags on the command line, including global ones. */
function givenFlags(command: Command | null): string[] {
  if (command === null) return [];
  const own = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .flatMap(({ long }) => long ?? []);
  return [...own, ...givenFlags(command.parent as Command | null)];
}
