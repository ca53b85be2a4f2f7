/**
 * Matches a path against all rules in one pass, without backtracking (the shift-and algorithm). A rule with wildcards has a bit for its
 * start and one for each character that it consumes, which is set while the path matches the rule up to there. `*` keeps a bit set until
 * the name ends, and `**` sets it again at the start of every later name. Rules without wildcards are looked up instead.
 */
import QuickLRU from "quick-lru";
import { type CharClass, isInClass, type Rule, tokensOf } from "./glob.ts";
import { nameOf, parentOf } from "./paths.ts";

/** Bits from `nextBit` on belong to later rules. */
type PlainRule = { readonly order: number; readonly nextBit: number; readonly isNegated: boolean };
/** The state at the start of the names in a directory. */
type Directory = { readonly bits: bigint; readonly isMatched: boolean };
type Role = "start" | "?" | "*" | "**/" | "end" | "fileEnd" | "negatedEnd";

const slash = 0x2f;

export const isPlain = ({ glob }: Rule): boolean => !/[*?[\\]/.test(glob);

export class GlobMatcher {
  /** By name or `/path`, with a final slash if the rule needs a directory. */
  readonly #plain = new Map<string, PlainRule>();
  /** The bits of each role and each literal character. */
  readonly #positions = new Map<Role | number, number[]>();
  readonly #classes: { readonly bit: number; readonly members: CharClass }[] = [];
  readonly #masks = new QuickLRU<Role | number, bigint>({ maxSize: 2_048 });
  readonly #directories = new QuickLRU<string, Directory>({ maxSize: 512 });
  #size = 0;

  constructor(rules: readonly Rule[]) {
    rules.forEach((rule, order) => {
      if (!isPlain(rule)) return this.#addWildcards(rule);
      const key = (rule.isAnchored ? "/" : "") + rule.glob + (rule.needsDirectory ? "/" : "");
      if (rule.glob.endsWith("/")) return; // no name is empty
      this.#plain.set(key, { order, nextBit: this.#size, isNegated: rule.isNegated });
    });
  }

  /** The last rule that fits decides, but everything in a matched directory is matched. */
  matches(path: string, isDirectory: boolean): boolean {
    if (path === "") return false;
    const { bits, isMatched } = this.#enter(parentOf(path));
    return isMatched || this.#decide(path, isDirectory, this.#read(bits, nameOf(path))) === true;
  }

  /** What the last rule that fits the path itself says, whatever holds for its directories. */
  verdictOf(path: string, isDirectory: boolean): boolean | undefined {
    const { bits } = this.#enter(parentOf(path));
    return this.#decide(path, isDirectory, this.#read(bits, nameOf(path)));
  }

  #addWildcards(rule: Rule): void {
    const tokens = tokensOf(rule);
    if (tokens === undefined) return;
    let bit = this.#size;
    const mark = (key: Role | number): void => {
      this.#positions.getOrInsert(key, []).push(bit);
    };
    mark("start");
    for (const token of tokens) {
      if (token !== "*" && token !== "**/") bit++;
      if (typeof token === "object") this.#classes.push({ bit, members: token });
      else mark(token);
    }
    mark("end");
    if (!rule.needsDirectory) mark("fileEnd");
    if (rule.isNegated) mark("negatedEnd");
    this.#size = bit + 1;
  }

  #enter(path: string): Directory {
    if (path === "") return { bits: this.#mask("start"), isMatched: false };
    const known = this.#directories.get(path);
    if (known !== undefined) return known;
    const parent = this.#enter(parentOf(path));
    const read = this.#read(parent.bits, nameOf(path));
    const bits = ((read << 1n) & this.#mask(slash)) | (parent.bits & this.#mask("**/"));
    const directory = {
      bits,
      isMatched: parent.isMatched || this.#decide(path, true, read) === true,
    };
    this.#directories.set(path, directory);
    return directory;
  }

  #read(start: bigint, name: string): bigint {
    const stars = this.#mask("*");
    let bits = start;
    for (let at = 0; at < name.length; at++) {
      bits = ((bits << 1n) & this.#mask(name.charCodeAt(at))) | (bits & stars);
    }
    return bits;
  }

  #decide(path: string, isDirectory: boolean, bits: bigint): boolean | undefined {
    const ends = bits & this.#mask(isDirectory ? "end" : "fileEnd");
    const keys = [nameOf(path), `/${path}`];
    if (isDirectory) keys.push(`${nameOf(path)}/`, `/${path}/`);
    let plain: PlainRule | undefined;
    for (const key of keys) {
      const rule = this.#plain.get(key);
      if (rule !== undefined && rule.order > (plain?.order ?? -1)) plain = rule;
    }
    if (plain !== undefined && ends >> BigInt(plain.nextBit) === 0n) return !plain.isNegated;
    if (ends === 0n) return undefined;
    const negated = ends & this.#mask("negatedEnd");
    return (ends ^ negated) > negated; // the last rule has the highest bit
  }

  /** The bits that have the role, or that accept the character. */
  #mask(key: Role | number): bigint {
    const known = this.#masks.get(key);
    if (known !== undefined) return known;
    const bytes = new Uint8Array((this.#size >> 3) + 1);
    const set = (bit: number): void => void (bytes[bit >> 3]! |= 1 << (bit & 7));
    this.#positions.get(key)?.forEach(set);
    const isInName = typeof key === "number" && key !== slash;
    if (isInName)
      for (const { bit, members } of this.#classes) if (isInClass(members, key)) set(bit);
    const mask = BigInt(`0x${bytes.toReversed().toHex()}`) | (isInName ? this.#mask("?") : 0n);
    this.#masks.set(key, mask);
    return mask;
  }
}
