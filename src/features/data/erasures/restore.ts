/** Chooses erasures, and brings them back by the rules of their type. An undo restores once, and replaces no later write unless told to. */
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import type { ErasableType, Restored, RestoreQuery } from "../erasure-schema.ts";
import { erasuresOf, type KeyErasure, type TypePlace } from "./erased-keys.ts";
import { counterRestorer } from "./types/counter.ts";
import { documentRestorer } from "./types/document.ts";
import { logRestorer } from "./types/log.ts";
import { multiRestorer } from "./types/multi.ts";
import { recordRestorer } from "./types/record.ts";
import type { Restorer, Selection } from "./types/restorer.ts";
import { setRestorer } from "./types/set.ts";

export const restorers: Readonly<Record<ErasableType, Restorer>> = {
  counter: counterRestorer,
  doc: documentRestorer,
  log: logRestorer,
  multi: multiRestorer,
  record: recordRestorer,
  set: setRestorer,
};

export const commandOf = (type: string, verb: "history" | "undo"): string =>
  type === "register" ? `kv ${verb}` : type === "multi" ? `kv ${verb} --multi` : `${type} ${verb}`;

/** The latest first. */
export async function listErasures(
  place: TypePlace,
  key: string,
  signal: AbortSignal,
): Promise<IteratorObject<KeyErasure>> {
  return Iterator.from(
    (await restorers[place.type].list?.(place, key, signal)) ?? erasuresOf(place, key),
  );
}

/** Returns the erasure with a stamp, all since a time, or else the latest. Throws `NOT_FOUND` for an unknown stamp. */
export async function chooseErasures(
  place: TypePlace,
  key: string,
  { to, since }: RestoreQuery,
  signal: AbortSignal,
): Promise<KeyErasure[]> {
  const breathe = createYielder(place.clock);
  const chosen: KeyErasure[] = [];
  for (const erasure of await listErasures(place, key, signal)) {
    if (since === undefined) {
      if (to === undefined || timestampText(erasure.stamp) === to) return [erasure];
    } else if (timestampMs(erasure.stamp) >= since) chosen.push(erasure);
    else break;
    await breathe();
  }
  if (to === undefined) return chosen;
  throw new CoterieError("NOT_FOUND", `this node has no erasure ${to} of the key`, {
    hint: `list them with: coterie ${commandOf(place.type, "history")} KEY`,
  });
}

function isByUndo(erasure: KeyErasure): boolean {
  const [first] = erasure.entries();
  return first?.isByUndo === true && erasure.entries().every((row) => row.isByUndo);
}

/** Throws errors of the writes. `onProgress` takes what is done, and of how many. */
export async function restoreKey(
  chosen: Omit<Selection, "includesUndone">,
  { to, replace = false, dryRun = false }: RestoreQuery,
  onProgress: (done: number, count: number) => void,
): Promise<Restored> {
  const { place, key } = chosen;
  const restorer = restorers[place.type];
  const includesUndone = to !== undefined;
  const erasures = chosen.erasures.filter((each) => includesUndone || !isByUndo(each));
  if (erasures.length === 0) return { key, action: "none", content: "", isUndone: true };
  const selection = { ...chosen, erasures, includesUndone };
  const { content: erased, count = 0 } = await restorer.describe(selection);
  // What a third member has written since is no part of the mistake.
  const authors = new Set(
    [place.state.erasures.author, erasures.at(-1)!.author].map((each) => each?.toHex()),
  );
  const yielding = chosen.erasures.filter(
    (each) => authors.has(each.author?.toHex()) || isByUndo(each),
  );
  const undo = {
    ...selection,
    yielding,
    replace,
    dryRun,
    onProgress: (done: number) => onProgress(done, count),
  };
  const outcome = { content: erased, ...(await restorer.restore(undo)) };
  const { content, isWritten, left, unfinished = [] } = outcome;
  for (const erasure of dryRun ? [] : erasures)
    if (erasure.hold && !unfinished.includes(erasure)) place.state.history.release(erasure.hold);
  return { key, action: isWritten ? "restore" : "none", content, ...(left && { left }) };
}
