/** Gives each value of a key a colour, which the value keeps whatever becomes of the others. */
import QuickLRU from "quick-lru";
import { type Colour, colours } from "./messages.ts";

const valuesMax = 200;

type Value = { readonly hash: string; readonly text: string };

export class ValueColours {
  /** By hash. */
  readonly #given = new QuickLRU<string, Colour>({ maxSize: valuesMax });
  /** The colour that has been out of sight the longest is first, so that a new value does not look like the one that it replaced. */
  #queue: readonly Colour[] = colours;
  /** The hashes of the previous call. */
  #shown: ReadonlySet<string> = new Set();

  /** Returns the colours by hash. Values that are shown together have different colours, or grey. */
  assign(values: readonly Value[]): ReadonlyMap<string, Colour> {
    const rank = ({ hash, text }: Value): number => {
      if (this.#shown.has(hash)) return 0;
      return this.#given.has(hash) || namedColour(text) !== undefined ? 1 : 2;
    };
    const assigned = new Map<string, Colour>();
    const isFree = (colour: Colour): boolean => !assigned.values().some((each) => each === colour);
    for (const { hash, text } of values.toSorted((a, b) => rank(a) - rank(b))) {
      if (assigned.has(hash)) continue;
      const named = namedColour(text);
      // The value `red` is red or grey, and never has another colour.
      const choices = [this.#given.get(hash) ?? [], named ?? this.#queue].flat();
      const colour = choices.find(isFree) ?? "grey";
      assigned.set(hash, colour);
      this.#given.set(hash, colour);
    }
    this.#queue = this.#queue.toSorted((a, b) => Number(isFree(b)) - Number(isFree(a)));
    this.#shown = new Set(assigned.keys());
    return assigned;
  }
}

function namedColour(text: string): Colour | undefined {
  return colours.find((colour) => colour === text.toLowerCase());
}
