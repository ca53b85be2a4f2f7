/**
 * Makes conflict copies of the versions that lose a conflict. Only a member that has such a version does that, and after a recovery that
 * member is lost. Its last work would otherwise stay on one keeper, out of sight.
 */
import { createYielder } from "../../../core/concurrency.ts";
import type { Engine } from "./engine/engine.ts";
import type { EngineDeps } from "./engine/parts.ts";
import { type LosingVersion, losersAt, losersBelow } from "./losing-versions.ts";
import { bytesId, hasSameBytes } from "./model/content.ts";
import { conflictCopyOf } from "./model/paths.ts";
import { contendersOf } from "./model/planner.ts";
import { liveVersions } from "./store/versions.ts";

export type LoserParts = Pick<EngineDeps, "clock" | "index" | "state">;

const pollMs = 100;

/** Resolves with the paths that still have a losing version without a copy. */
export async function copyLosers(
  parts: LoserParts,
  engine: Engine,
  signal: AbortSignal,
): Promise<string[]> {
  const { clock, index, state } = parts;
  const breathe = createYielder(clock);
  const until = async (isDone: () => boolean): Promise<void> => {
    await engine.afterPass();
    while (!isDone() && !engine.failure && engine.progress.phase !== "idle")
      await clock.sleep(pollMs, signal);
  };
  const hasWinner = ({ path }: LosingVersion): boolean => {
    const [base, [winner]] = [index.base(path), contendersOf(liveVersions(state, path))];
    return base !== undefined && winner !== undefined && hasSameBytes(base.content, winner.content);
  };
  const copyOf = ({ content, path }: LosingVersion): string =>
    conflictCopyOf(path, bytesId(content), 0);
  const hasCopy = (loser: LosingVersion): boolean => {
    const copy = index.base(copyOf(loser));
    return copy !== undefined && hasSameBytes(copy.content, loser.content);
  };

  await until(() => !engine.hasUnexamined);
  const losers = (await losersBelow(parts, "", breathe)).filter(
    ({ path }) => !engine.isIgnored(path),
  );
  const wanted = losers.filter((loser) => index.base(copyOf(loser)) === undefined);
  // The publisher looks for the author of a conflict copy in the history of its original.
  for (const { path, lostAtMs: _lostAtMs, ...version } of wanted) index.remember(path, version);
  const giveUp = engine.restores.add(
    new Map(wanted.map((loser) => [copyOf(loser), loser.content])),
    new Map(wanted.map((loser) => [copyOf(loser), loser.mtimeMs])),
  );
  const isOver = (loser: LosingVersion): boolean =>
    (hasCopy(loser) && hasWinner(loser)) ||
    [loser.path, copyOf(loser)].some((path) => engine.problemOf(path));
  await until(() => losers.every(isOver)).finally(giveUp);

  const left: string[] = [];
  for (const path of new Set(losers.map((loser) => loser.path))) {
    const now = await losersAt(parts, path, breathe);
    if (!now.every(hasCopy)) left.push(path);
    else if (now.some(hasWinner)) await engine.keep(path);
  }
  return left;
}
