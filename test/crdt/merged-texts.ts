import { expect } from "vitest";
import { mergeTexts } from "../../src/crdt/merge-text.ts";

export function merged(base: string, mine: string, current: string): string | undefined {
  return mergeTexts(base, mine, current)?.reduce((before, { at, remove, insert }) => {
    expect(at + remove).toBeLessThanOrEqual(before.length);
    return before.slice(0, at) + insert + before.slice(at + remove);
  }, current);
}

export type Edit = (text: string) => string;

export const inBothOrders = (base: string, one: Edit, other: Edit) => [
  merged(base, one(base), other(base)),
  merged(base, other(base), one(base)),
];

export const rows = (count: number, row: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => row(at)).join("");
export const tableRow = (at: number): string => `row ${at}: colour is red\n`;
export const jsonRow = (at: number): string => `{"id":${at},"colour":"red"},`;
