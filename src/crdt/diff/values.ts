/**
 * The last step widens changes to whole values. A value is what a reader takes in as one thing: a word, number, date, address or task.
 * Parts of two people's versions of it would make a value that nobody wrote.
 *
 *     base     coffee 4.50, due 2027-03-10
 *     hunks    coffee 4.[50→90], due 2027-[03→04]-[10→24]
 *     result   coffee [4.50→4.90], due [2027-03-10→2027-04-24]
 */
import { type Change, growthOf, type Hunk } from "./hunks.ts";
import { unspaced } from "./tokens.ts";

/** Quotes, brackets and the separators of fields end a value, so the fields of JSON and CSV are values of their own. */
const unit = String.raw`[^\s,;|"\x60()[\]{}<>“”„«»—،\u3000-\u303f\uff01-\uff0f\uff1a-\uff20${unspaced}\p{ExtPict}\p{RI}\p{EMod}\p{Cs}\ufe0f]`;
const mark = "[.:!?…]";
/** A longer run, such as an embedded picture, is several values. */
const run = `(?!${mark}(?!\\d))(?!:)${unit}{1,2048}(?<!${mark})`;
const month = String.raw`(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\p{L}{0,6}`;
const day = String.raw`\d\d?(?:st|nd|rd|th)?`;
const measure = String.raw`[kcmµ]?[glmsLVW]|[kKMGT]i?[Bb]|h|min|[ap]m|[AP]M|EUR|USD|GBP|[%\p{Sc}]|°[CF]`;
/** Between digits, a comma separates fields unless the whole has the form of a number. */
const grouped = String.raw`(?<!,)[-+\p{Sc}]?\d{1,3}(?:(?:[, \u00a0\u202f]\d{3}){1,6}(?:\.\d+|(?<!,\d{3}),\d\d?)?|(?:\.?\d{3})*,\d\d?)(?!\d|,\S)`;
const numeral = String.raw`[\d０-９〇零一二三四五六七八九十百千万亿两]`;

/** The first pattern that matches at a place wins. */
const valuePattern = new RegExp(
  [
    // A tick says something about the whole task.
    String.raw`(?=[-*+\d[TD])(?<=^[ \t]{0,64})(?:(?:[-*+]|\d+[.)]) )?(?:\[[ xX]\]|TODO|DONE) .{0,2048}\S`,
    // Dates with a month's name: "10. März 2027", "10 March", "March 10, 2027".
    String.raw`${day}\.? (?:\p{L}{3,12}\.? \d{4}|${month})(?!\p{L})`,
    String.raw`${month}\.? ${day}(?:,? \d{4})?(?![\p{L}\d]|[.:-]\d)`,
    // Chinese and Japanese dates, times and prices: "3月10日".
    String.raw`(?:${numeral}{1,32}(?:\.\d+)?[年月日号点时時分秒元円块半]){1,8}`,
    // Any other word or number, with its unit: "a.org/x", "1,250", "5 mg".
    String.raw`(?:${grouped}${unit}{0,8}(?<!${mark})|${run})(?:(?<=\d)[ \u00a0](?:${measure})(?![\p{L}\d]))?`,
    // A word in katakana, and a clause that the dictionary must divide.
    String.raw`[\p{sc=Kana}ー]{2,64}`,
    String.raw`(?<words>(?:(?!${numeral}{1,32}[年月日号点时時分秒元円块]|[\p{sc=Kana}\p{P}])[${unspaced}]){2,256})`,
  ].join("|"),
  "gmu",
);
const valueUnit = new RegExp(unit, "u");
const unspacedLetter = new RegExp(String.raw`(?=\p{L})[${unspaced}]`, "u");

/** It is created on first use, since that would slow down the start of every command. */
let segmenter: Intl.Segmenter | undefined;
/** Node with small ICU crashes in `segment` (nodejs/node#51752). Browsers, which run this code too, have no `process`. */
const lacksDictionary = (): boolean =>
  typeof process === "object" && Reflect.get(process.config?.variables ?? {}, "icu_small") === true;
/** Names are not in the dictionary, and come out as single characters. These characters are words of their own, though. */
const nameCharacter = /^(?![的之了在和是与與把被给給对對从從到也都就])\p{sc=Han}$/u;
/** Common surnames, and "last" and "next", belong to the word after them. */
const prefixes =
  "王李张張刘劉陈陳杨楊黄黃赵趙吴吳周徐孙孫马馬朱胡郭何高林罗羅郑鄭梁谢謝宋唐许許韩韓冯邓曹彭曾肖田董袁潘蒋蔡余杜叶程苏魏吕丁沈姚卢姜崔钟谭陆汪上下";

const places = { between: 0, inside: 1, unsegmented: 2 };

/** Tells where the values of a text begin and end. */
export class Values {
  readonly #text: string;
  /** One of `places` for each position. */
  readonly #places: Uint8Array;

  constructor(text: string) {
    this.#text = text;
    this.#places = new Uint8Array(text.length + 1);
    for (const { index, 0: value, groups } of text.matchAll(valuePattern)) {
      const place = groups!["words"] === undefined ? places.inside : places.unsegmented;
      const end = index + value.length;
      this.#places.fill(place, index + 1, end);
      // A number without a space after it belongs to the next word, which is usually its unit.
      if (isValueUnit(value.at(-1)) && unspacedLetter.test(text[end] ?? ""))
        this.#places[end] = places.inside;
    }
  }

  isInside(at: number): boolean {
    if (this.#places[at] === places.unsegmented) this.#segmentAround(at);
    return this.#places[at] === places.inside;
  }

  /** Text without spaces needs a dictionary, which is slow. So only the clauses that changed are looked up. */
  #segmentAround(at: number): void {
    let [from, to] = [at, at];
    while (this.#places[from] === places.unsegmented) from--;
    while (this.#places[to] === places.unsegmented) to++;
    this.#places.fill(places.inside, from + 1, to);
    if (lacksDictionary()) return; // The clause stays one value.
    segmenter ??= new Intl.Segmenter("und", { granularity: "word" });
    let last = "";
    for (const { index, segment } of segmenter.segment(this.#text.slice(from, to))) {
      // The dictionary has some names of two characters, such as 张三, and a third may follow them.
      const startsName =
        nameCharacter.test(last) || (last.length === 2 && prefixes.includes(last[0]!));
      const isName =
        startsName &&
        (nameCharacter.test(segment) || (last.length === 1 && prefixes.includes(last)));
      if (index > 0 && !isName) this.#places[from + index] = places.between;
      last = segment;
    }
  }
}

/** True for a character of a value that needs a separator after it, as in scripts with spaces. */
export function isValueUnit(character: string | undefined): boolean {
  return valueUnit.test(character ?? " ");
}

/** True if the end of one text and the start of another would read as one value. */
export function runTogether(left: string, right: string): boolean {
  const end = left.slice(-64).replace(/^[^]*\s/, "");
  return new Values(end + right.slice(0, 64)).isInside(end.length);
}

/** Takes the ascending changes that make `other` of `base`. Those within one value become one, which is routine if all of them are. */
export function widenToValues(base: string, other: string, changes: readonly Change[]): Change[] {
  if (changes.length === 0) return [];
  const [before, after] = [new Values(base), new Values(other)];
  const widened: Change[] = [];
  let shift = 0;
  const isInside = (at: number): boolean => before.isInside(at) || after.isInside(at + shift);
  for (let next = 0; next < changes.length;) {
    let change = changes[next++]!;
    if (onlyRewraps(base, change)) {
      widened.push(change);
      shift += growthOf(change);
      continue;
    }
    let { from, to, isRoutine } = change;
    const shiftAfter = shift + growthOf(change);
    while (isInside(from)) {
      if (from > (widened.at(-1)?.to ?? -1)) {
        from--;
        continue;
      }
      change = widened.pop()!;
      [from, shift] = [change.from, shift - growthOf(change)];
      isRoutine &&= change.isRoutine;
    }
    const start = from + shift;
    shift = shiftAfter;
    while (isInside(to)) {
      if (to < (changes[next]?.from ?? Infinity)) {
        to++;
        continue;
      }
      change = changes[next++]!;
      [to, shift] = [change.to, shift + growthOf(change)];
      isRoutine &&= change.isRoutine;
    }
    widened.push({ from, to, insert: other.slice(start, to + shift), isRoutine });
  }
  return widened;
}

/** True for a change of white space that neither splits a word nor joins two. It may put a line break in a date, or in Chinese. */
function onlyRewraps(base: string, { from, to, insert }: Hunk): boolean {
  if (/\S/.test(base.slice(from, to) + insert)) return false;
  return (from < to && insert !== "") || !isValueUnit(base[from - 1]) || !isValueUnit(base[to]);
}
