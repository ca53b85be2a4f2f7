/** `compare library`: the library's methods beside etcd and stock gossipsub. See bench/README.md. */
import { spawnSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../../../harness/daemon-process.ts";
import { buildRelease } from "../../../../harness/releases/build.ts";
import { refuse } from "../../../../scripts/flags.ts";
import { requireThat, withTemporaryFolder } from "../../../support/measurement.ts";
import { hasOwnLoopback } from "../../../support/own-loopback.ts";
import { installPinned } from "../../../support/pinned-packages.ts";
import { type Figures, measureRound } from "./round.ts";
import { type Calls, type Row, sections } from "./rows.ts";
import { sustain } from "./sustained.ts";
import { connected, embedded, etcd, gossipsub, type Start, type System } from "./systems.ts";
import { medianOf, printHead, printResult, type Rounds } from "./table.ts";

export const libraryOptions = {
  only: { type: "string", default: "" },
  bounded: { type: "boolean", default: false },
  through: { type: "string", default: "connect,openNode" },
  "round-ms": { type: "string", default: "1200" },
  rate: { type: "string", default: "0" },
  "sustained-ms": { type: "string", default: "60000" },
} as const;

type Flags = Readonly<
  Record<"only" | "through" | "round-ms" | "rate" | "sustained-ms" | "runs", string>
> & {
  readonly bounded: boolean;
  readonly release?: string | undefined;
};

type Side = { readonly name: string; readonly start: Start };
type Plan = {
  readonly ours: readonly Side[];
  /** How many of those are this build, and so must meet the bounds. */
  readonly judged: number;
  readonly etcd: Side;
  readonly rounds: number;
  readonly roundMs: number;
};

const ways: Readonly<Record<string, Start>> = { connect: connected(root), openNode: embedded };
const gossipsubSide: Side = { name: "gossipsub", start: gossipsub };
/** Its required ratio sets the sustained rate. */
const concurrentPublish = sections.flat().find(({ what }) => what === "publish, 64 in flight")!;

/** Checks the flags, and installs `etcd3` while the registry is in reach. Returns the comparison. */
export function prepareLibrary(flags: Flags): () => Promise<void> {
  const pattern = patternOf(flags.only);
  const isChosen = ({ what, bounds }: Row): boolean =>
    pattern.test(what) && (!flags.bounded || bounds !== undefined);
  const chosen = sections.map((rows) => rows.filter(isChosen)).filter((rows) => rows.length > 0);
  const isSustained = !flags.bounded && pattern.test("sustained");
  if (chosen.length === 0 && !isSustained) refuse(`--only ${flags.only} matches no row`);
  const ours = flags.through.split(",").map((name) => ({
    name,
    start: Object.hasOwn(ways, name)
      ? ways[name]!
      : refuse(`--through takes connect and openNode, not "${name}"`),
  }));
  const judged = ours.length;
  if (flags.release !== undefined)
    ours.push({ name: flags.release, start: connected(buildRelease(flags.release)) });
  const needsEtcd = chosen.flat().some((row) => row.theirs && row.kind !== "message");
  if (needsEtcd && spawnSync("etcd", ["--version"]).error)
    refuse("library: not run without etcd; install it: apt install etcd-server");
  const loader = needsEtcd ? installPinned("etcd3", import.meta.dirname) : "";
  const plan = {
    ours,
    judged,
    etcd: { name: "etcd", start: etcd(loader) },
    rounds: Number(flags.runs),
    roundMs: Number(flags["round-ms"]),
  };

  return async () => {
    requireThat(hasOwnLoopback, "this user may create network namespaces");
    if (chosen.length > 0) printHead(ours.map(({ name }) => name));
    let publishing: Rounds | undefined;
    for (const rows of chosen)
      await withSystems(async (systems) => {
        for (const row of rows) {
          const theirs = await compareRow(systems, row, plan);
          if (row === concurrentPublish) publishing = theirs;
        }
      });
    if (!isSustained) return;
    const perSecond = Number(flags.rate) || (await requiredRate(plan, publishing));
    await withTemporaryFolder(async (folder) => {
      await using stack = new AsyncDisposableStack();
      if (!(await sustain(folder, stack, perSecond, Number(flags["sustained-ms"]))))
        process.exitCode = 1;
    });
  };
}

function patternOf(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch (error) {
    return refuse(`--only takes a regular expression: ${(error as Error).message}`);
  }
}

async function requiredRate(plan: Plan, measured: Rounds | undefined): Promise<number> {
  const alone = { side: gossipsubSide, calls: concurrentPublish.theirs! };
  const rounds =
    measured ??
    (await withSystems((systems) => takeTurns(systems, concurrentPublish, [alone], plan)))[0]!;
  requireThat(rounds.length > 0, "gossipsub's rate is known");
  return Math.round(concurrentPublish.bounds![0] * medianOf(rounds));
}

/** Prints the row, and resolves with the peer's rounds. */
async function compareRow(systems: Systems, row: Row, plan: Plan): Promise<Rounds | undefined> {
  const peer = row.kind === "message" ? gossipsubSide : plan.etcd;
  const turns = plan.ours.map((side) => ({ side, calls: row.ours }));
  if (row.theirs) turns.push({ side: peer, calls: row.theirs });
  const results = await takeTurns(systems, row, turns, plan);
  const theirs = row.theirs && results.pop();
  if (!printResult(row, results, plan.judged, peer.name, theirs)) process.exitCode = 1;
  return theirs;
}

type Turn = { readonly side: Side; readonly calls: Calls };

/** After a round that warms up, the sides take turns, in an order that reverses each round. */
async function takeTurns(
  systems: Systems,
  row: Row,
  turns: readonly Turn[],
  { rounds, roundMs }: Plan,
): Promise<Rounds[]> {
  const durationMs = row.bounds ? roundMs : roundMs / 3;
  const results = new Map(turns.map((turn): [Turn, Figures[]] => [turn, []]));
  for (let round = 0; round <= rounds; round++)
    for (const turn of round % 2 === 0 ? turns : turns.toReversed()) {
      if (!results.has(turn)) continue;
      try {
        const figures = await measureRound(
          await systems.get(turn.side),
          row,
          turn.calls,
          durationMs,
        );
        if (round > 0) results.get(turn)!.push(figures);
      } catch (error) {
        process.stderr.write(`${row.what}, ${turn.side.name}: ${(error as Error).message}\n`);
        process.exitCode = 1;
        results.delete(turn);
        await systems.stop(turn.side); // Its other calls may still run.
      }
    }
  return turns.map((turn) => results.get(turn) ?? []);
}

/** Starts each side's nodes when they are first needed. */
type Systems = {
  get(side: Side): Promise<System>;
  stop(side: Side): Promise<void>;
};

function withSystems<Result>(work: (systems: Systems) => Promise<Result>): Promise<Result> {
  return withTemporaryFolder(async (folder) => {
    await using all = new AsyncDisposableStack();
    const running = new Map<Side, { stack: AsyncDisposableStack; system: Promise<System> }>();
    return await work({
      get: (side) =>
        running.getOrInsertComputed(side, () => {
          const stack = all.use(new AsyncDisposableStack());
          return { stack, system: side.start(mkdtempSync(join(folder, "n")), stack) };
        }).system,
      async stop(side) {
        await running.get(side)?.stack.disposeAsync();
        running.delete(side);
      },
    });
  });
}
