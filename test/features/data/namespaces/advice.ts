import { expect } from "vitest";

/** Returns the advised command that begins with these words, from text or JSON. */
export function advice(text: string, words: string): string {
  const pattern = new RegExp(`coterie (?:--data-dir \\S+ )?(${words} [^;"\\n]*)`);
  expect(text).toMatch(pattern);
  return pattern.exec(text)![1]!.replaceAll("'", "");
}
