/** Each value that a user stores is a token that occurs nowhere else, so that a look at an export tells which of them are there. */
import { itemTypes, type ItemType } from "../../src/features/data/export/selection.ts";

/** Nobody erases anything in a key that is `addOnly`. */
export type Key = { readonly type: ItemType; readonly name: string; readonly addOnly: boolean };

/** `number` counts the tokens of its key. `field` is where a record has it. */
export type Token = {
  readonly key: Key;
  readonly number: number;
  readonly name: string;
  readonly field: string;
};

/** How often each token is there, by its name. */
export type Shown = ReadonlyMap<string, number>;

export const allKeys: readonly Key[] = itemTypes.flatMap((type) => {
  const key = { type, name: type, addOnly: false };
  const merges = type !== "register" && type !== "multi";
  return merges ? [key, { type, name: `only-${type}`, addOnly: true }] : [key];
});

/** A counter has one hexadecimal digit for each token, and a writer's sum must fit in 64 bits. */
export const tokensPerKeyMax = 14;

export const amountOf = ({ number }: Token): bigint => 16n ** BigInt(number);

export const tokenName = (key: string, number: number): string => `<${key}#${number}>`;

export function shownIn(exported: string): Shown {
  const shown = new Map<string, number>();
  for (const line of exported.trim().split("\n")) {
    const { type, key, value } = JSON.parse(line);
    for (const [name] of line.matchAll(/<[\w-]+#\d+>/g))
      shown.set(name, (shown.get(name) ?? 0) + 1);
    // Digits run from -8 to 7, since two imports can both subtract one token.
    for (let number = 0, rest = type === "counter" ? BigInt(value) : 0n; rest !== 0n; number++) {
      const digit = BigInt.asIntN(4, rest);
      shown.set(tokenName(key, number), Number(digit));
      rest = (rest - digit) / 16n;
    }
  }
  return shown;
}

export const isShown = (shown: Shown, { name }: Token): boolean => (shown.get(name) ?? 0) > 0;

/** Tokens in one place replace each other. */
export function placeOf({ key: { type }, name, field }: Token): string {
  return type === "register" || type === "multi" ? type : type === "record" ? field : name;
}
