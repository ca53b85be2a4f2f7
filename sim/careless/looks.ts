/** What a user sees of one key. Its values repeat, so they are counted and not looked up. */

/** A value, field, element, item, line or single addition to a counter. Parts in one `place` of a key replace each other. */
export type Part = {
  readonly text: string;
  /** The field of a record or the element of a set, and otherwise empty. */
  readonly place: string;
  /** Of a plain key, a multi-value key or a record. */
  readonly stamp?: string;
  /** Of a log's item. */
  readonly author?: string;
  readonly writtenAt?: number;
};

/** A line of `history`: an erasure, or a version of a plain key. Stamps sort as texts. */
export type Listed = {
  readonly stamp: string;
  readonly author: string | null;
  readonly unseen?: boolean;
  readonly value?: string;
};

export type Look = { readonly parts: readonly Part[]; readonly history: readonly Listed[] };

export const texts: readonly string[] = ["coffee", "cake", "tea"];

/** A counter has one byte for each text, so its value tells how often each was added. */
export const amountOfText = (text: string): bigint => 256n ** BigInt(texts.indexOf(text));

export function countsIn(value: bigint): string[] {
  if (value < 0n || value >= 256n ** BigInt(texts.length)) return [`a count of ${value}`];
  return texts.flatMap((text) => Array(Number((value / amountOfText(text)) % 256n)).fill(text));
}

export const textsOf = (parts: readonly { readonly text: string }[]): string[] =>
  parts.map(({ text }) => text);

/** The difference of two multisets. */
export function without(all: readonly string[], taken: readonly string[]): string[] {
  const left = [...all];
  for (const text of taken) if (left.includes(text)) left.splice(left.indexOf(text), 1);
  return left;
}

export const shows = ({ parts }: Look, { place, text }: Part): boolean =>
  parts.some((part) => part.place === place && part.text === text);

export const describe = (parts: readonly Part[]): string =>
  `[${parts.map(({ place, text }) => (place && place !== text ? `${place}=${text}` : text)).join(" ")}]`;
