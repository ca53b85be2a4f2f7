/** Converts between a program's integers and the decimal text of the counter routes. Runs in browsers too. */
import { CoterieError } from "../core/errors.ts";

const stepMax = 2n ** 64n - 1n;

/** Returns a number, or a bigint if a number could lose digits. */
export function readCounterValue(text: string): number | bigint {
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : BigInt(text);
}

/** Returns the text of an amount to add. Throws `BAD_VALUE` unless it is an exact integer, and `OVERFLOW` beyond 64 bits. */
export function counterStepText(by: number | bigint): string {
  if (typeof by !== "bigint" && !Number.isSafeInteger(by)) {
    const given = typeof by === "number" ? by : `a value of type ${typeof by}`;
    throw new CoterieError("BAD_VALUE", `cannot add ${given} to a counter`, {
      hint: "give an integer, as a bigint if it is beyond Number.MAX_SAFE_INTEGER",
    });
  }
  if (by > stepMax || by < -stepMax)
    throw new CoterieError("OVERFLOW", "a counter can change by at most 2^64 - 1");
  return String(by);
}
