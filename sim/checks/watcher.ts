/**
 * Somebody who follows the change feed of a node by its cursor, now and then and a few changes at a time, through crashes
 * and restarts; keeps what each key held when its last change was told.
 */
import { isCollectable } from "../../src/state/storage/deletions.ts";
import { decodeEntry } from "../../src/state/format/entry.ts";
import { liveEntries } from "../../src/state/storage/live-entries.ts";
import type { State } from "../../src/state/state.ts";
import type { Prng } from "../engine/prng.ts";
import { subjectName } from "../machine/recorded-state.ts";
import type { Process, SimNode } from "../machine/sim-node.ts";

const delayMsMax = 700;
const changesPerPage = 7;

type Told = { readonly revision: bigint; readonly subject: string; readonly hashes: string };

export class Watcher {
  /** Hashes of the live entries of each subject. */
  readonly seen = new Map<string, string>();
  #cursor = 0n;
  #storeId = "";
  readonly #node: SimNode;
  readonly #prng: Prng;

  constructor(node: SimNode, prng: Prng) {
    this.#node = node;
    this.#prng = prng;
    node.onStart = (process) => this.#follow(process);
  }

  #follow({ clock, node: driver, state }: Process): void {
    // a power cut took back what was told: the daemon refuses such a cursor with BAD_CURSOR
    if (!state.hasRevision(this.#cursor)) this.#cursor = 0n;
    let isDue = false;
    let reading = Promise.resolve();
    const soon = (): void => {
      if (isDue) return;
      isDue = true;
      clock.after(this.#prng.float() * delayMsMax, () => {
        isDue = false;
        reading = reading.then(read);
      });
    };
    const read = async (): Promise<void> => {
      if (this.#node.process?.state !== state) return;
      const page = this.#read(state);
      try {
        await state.commits.flushSuperseded(this.#cursor);
      } catch {
        return soon(); // A failed flush ends a watch, which then resumes from its cursor.
      }
      if (this.#take(page)) soon();
    };
    driver.onChange(soon);
    soon();
  }

  /** Reads all there is. */
  finish(state: State): void {
    while (this.#take(this.#read(state)));
  }

  #read(state: State): Told[] {
    const storeId = state.storeId.toHex();
    if (storeId !== this.#storeId) {
      this.seen.clear();
      this.#cursor = 0n;
    }
    this.#storeId = storeId;
    return state.changesAfter(this.#cursor, changesPerPage).map(({ revision, keyRef }) => {
      return { revision, subject: subjectName(keyRef), hashes: liveHashes(state, keyRef) };
    });
  }

  /** True when there may be more. */
  #take(page: readonly Told[]): boolean {
    for (const { revision, subject, hashes } of page) {
      this.seen.set(subject, hashes);
      this.#cursor = revision;
    }
    return page.length > 0;
  }
}

/** The feed tells only of signed entries. A put that a full disk keeps unsigned comes later. */
export function liveHashes(state: State, subject: Parameters<State["live"]>[0]): string {
  return [...liveEntries(state.signed, subject)]
    .filter(({ encoded }) => !isCollectable(decodeEntry(encoded)))
    .map(({ hash }) => hash.toHex())
    .toSorted()
    .join(" ");
}
