/** The kinds of random faults: which of them work where, and which of them a run has tried. */
import { Option } from "commander";
import { CoterieError } from "../../../src/core/errors.ts";
import { hasSignals } from "../../../src/host/process/process-tree.ts";
import { isNodeSet, parseNodeSet } from "../record/node-set.ts";
import { leaderWord } from "./fault-generator.ts";
import { checkPower, tmpdirForPower } from "./power.ts";
import { powerObstacle } from "./unflushed.ts";

/** `partition`: two sides. `one-way`: one side does not hear the other. `bridge`: one node reaches both sides. */
export const usualFaultKinds = ["partition", "one-way", "bridge", "kill", "pause", "link"] as const;
/** Those that this system can inject. */
export const possibleFaultKinds = usualFaultKinds.filter((kind) => hasSignals || kind !== "pause");
/**
 * `outage`: a majority or all nodes are killed at once. `power`: any nodes are, and lose unflushed
 * data. `ring`: each node reaches a different majority. `clock`: programs see a wrong time.
 */
const faultKinds = [...usualFaultKinds, "outage", "power", "ring", "clock"] as const;
export type SingleFaultKind = (typeof faultKinds)[number];
export type RandomFaultKind = SingleFaultKind | "all";

export const faultKindsHelp = `all, or some of ${usualFaultKinds.join(",")} (the default) and outage,power,ring,clock; all means those that work here, except clock`;

/** The testnet that gets the faults. Without `dir`, it is a temporary one that is yet to be made. */
export type FaultPlace = { readonly nodes: number; readonly dir?: string | undefined };

/** Kinds such as `kill,pause` or `all`. Throws `USAGE`. */
export function parseFaultKinds(text: string): RandomFaultKind[] {
  return text.split(",").map((word) => {
    const kind = word === "all" ? word : faultKinds.find((known) => known === word);
    if (kind !== undefined) return kind;
    const known = faultKinds.join(", ");
    throw new CoterieError("USAGE", `"${word}" is not a kind of fault: choose from all, ${known}`);
  });
}

/** As `parseFaultKinds`, for a test that can also run without faults. */
export function parseFaultKindsOrNone(text: string): RandomFaultKind[] {
  return text === "none" ? [] : parseFaultKinds(text.replaceAll(" ", ""));
}

/** `--faults` of the commands that test Coterie's own daemons. */
export function daemonFaultsOption(): Option {
  const help = `all, or some of ${usualFaultKinds.join(",")} (the default) and outage,power,ring`;
  return new Option("--faults <kinds>", help).argParser(parseFaultKinds);
}

/** Throws `USAGE` for `clock`, in a testnet whose clocks cannot be changed. */
export function refuseClock(wanted: readonly RandomFaultKind[] = []): void {
  if (!wanted.includes("clock")) return;
  throw new CoterieError(
    "USAGE",
    "only the clock of a program can be changed, not that of a daemon",
    {
      hint: "see: coterie testnet test --help",
    },
  );
}

export function isOutage(kind: SingleFaultKind): boolean {
  return kind === "outage" || kind === "power";
}

/** Replaces `all` by the kinds that work. Throws `USAGE` or `REFUSED` if a named kind does not. */
export function resolveFaultKinds(
  wanted: readonly RandomFaultKind[],
  place: FaultPlace,
): SingleFaultKind[] {
  if (place.nodes < 2) throw new CoterieError("USAGE", "random faults need at least two nodes");
  if (wanted.includes("power")) checkPower(place.dir ?? tmpdirForPower());
  return faultKinds.filter((kind) => {
    if (!wanted.includes(kind)) return wanted.includes("all") && !whyLeftOut(kind, place);
    const reason = kind === "power" || kind === "clock" ? undefined : whyLeftOut(kind, place);
    if (reason === undefined) return true;
    // The default list may be spelled out for two nodes too.
    if (kind === "bridge" && wanted.some((other) => other !== kind)) return false;
    throw new CoterieError("USAGE", reason, { hint: "--faults all uses the kinds that work here" });
  });
}

function whyLeftOut(kind: SingleFaultKind, { nodes, dir }: FaultPlace): string | undefined {
  if (kind === "bridge" && nodes < 3) return "a bridge needs at least three nodes";
  if (kind === "ring" && nodes < 4) return "a ring needs at least four nodes";
  if (kind === "pause" && !hasSignals) return "Windows cannot pause a process";
  if (kind === "clock") return "it works only for some programs";
  return kind === "power" ? powerObstacle(dir ?? tmpdirForPower()) : undefined;
}

/** Says what `all` leaves out here, and why; undefined without `all`, or if it leaves out nothing. */
export function leftOutText(
  wanted: readonly RandomFaultKind[] | undefined,
  place: FaultPlace,
): string | undefined {
  if (wanted?.includes("all") !== true) return undefined;
  const left = faultKinds.flatMap((kind) => {
    const reason = wanted.includes(kind) ? undefined : whyLeftOut(kind, place);
    return reason === undefined ? [] : `${kind} (${reason})`;
  });
  return left.length === 0 ? undefined : `--faults all leaves out ${left.join(", ")}`;
}

/** The words after `coterie testnet`, as `faultCommandWords` gives them. */
type Words = readonly string[];

export function isPowerFailure(words: Words): boolean {
  return words[0] === "kill" && words.includes("--power");
}

/** The kinds that none of these commands injects. The commands must have succeeded on `nodes` nodes. */
export function untriedKinds(commands: readonly Words[], nodes: number): SingleFaultKind[] {
  const tried = new Set<string>();
  const down = new Set<number>();
  for (const words of commands) {
    const [verb = "", ...args] = words;
    const sets = (): number[][] =>
      args
        .map(anyLeader)
        .filter(isNodeSet)
        .map((set) => parseNodeSet(set, nodes));
    if (verb === "partition") tried.add(partitionKind(sets()));
    else if (!args.includes("--clear")) tried.add(verb === "sleep" ? "pause" : verb);
    if (verb === "partition" && args.some((arg) => arg.includes(">"))) tried.add("one-way");
    if (isPowerFailure(words)) tried.add("power");
    if (verb === "kill") for (const node of sets().flat()) down.add(node);
    if (verb === "start") for (const node of sets().flat()) down.delete(node);
    if (verb === "heal" && args.includes("--all")) down.clear();
    if (down.size > nodes / 2) tried.add("outage");
  }
  return faultKinds.filter((kind) => !tried.has(kind));
}

/** The kind of a fault does not depend on which node leads. */
const anyLeader = (word: string): string => (word === leaderWord ? "0" : word);

function partitionKind(groups: readonly number[][]): SingleFaultKind {
  if (groups.length === 0) return "one-way";
  const members = groups.flat();
  const shared = members.filter((node) => members.indexOf(node) !== members.lastIndexOf(node));
  if (shared.length === 0) return "partition";
  return shared.length === members.length ? "ring" : "bridge";
}
