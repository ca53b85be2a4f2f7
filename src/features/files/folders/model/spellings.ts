/** The strings that Unicode takes for the same name (canonical equivalence, UAX #15). Most disks keep them apart. */

/** Of all ASCII characters, only `K`, `;` and the backtick have a second code point. */
export const hasOneSpelling: RegExp = /^[ -:<-JL-_a-~]*$/;
/** No character beyond the first three planes has a decomposition. */
const codePointsEnd = 0x30000;
const blockLength = 128;

/** The characters that have a decomposition, by its first character. */
let composites: Map<string, string[]> | undefined;

function* decomposable(): Generator<string> {
  const points: number[] = [];
  for (let first = 0; first < codePointsEnd; first += blockLength) {
    for (let at = 0; at < blockLength; at++) points[at] = first + at;
    const block = String.fromCodePoint(...points);
    if (block.normalize("NFD") === block) continue;
    for (const char of block) if (char.normalize("NFD") !== char) yield char;
  }
}

/** Yields each character that a spelling of a text in NFD can start with, and the text that is then left. */
function* startsOf(text: string): Generator<[char: string, rest: string]> {
  composites ??= Map.groupBy(decomposable(), (char) => Array.from(char.normalize("NFD"))[0]!);
  // Combining marks may come in another order.
  for (const first of new Set(/^\p{M}+|^./su.exec(text)![0])) {
    for (const char of [first, ...(composites.get(first) ?? [])]) {
      let rest = text;
      for (const part of char.normalize("NFD")) rest = rest.replace(part, "");
      if ((char + rest).normalize("NFD") === text) yield [char, rest.normalize("NFD")];
    }
  }
}

/** Returns all spellings of a name, or undefined if there are more than `max`. */
export function spellingsOf(name: string, max: number): string[] | undefined {
  if (max < 1) return undefined;
  if (hasOneSpelling.test(name)) return [name];
  const known = new Map([["", [""]]]);
  const spell = (text: string): string[] | undefined => {
    const all: string[] = [];
    for (const [char, rest] of startsOf(text)) {
      const ends = known.get(rest) ?? spell(rest);
      if (ends === undefined || all.length + ends.length > max) return undefined;
      for (const end of ends) all.push(char + end);
    }
    known.set(text, all);
    return all;
  };
  return spell(name.normalize("NFD"));
}
