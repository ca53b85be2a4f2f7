import { mergeTexts } from "../../src/crdt/merge-text.ts";

export const merged = mergeTexts;

export type Edit = (text: string) => string;

export const inBothOrders = (base: string, one: Edit, other: Edit) => [
  merged(base, one(base), other(base)),
  merged(base, other(base), one(base)),
];

export const rows = (count: number, row: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => row(at)).join("");
export const tableRow = (at: number): string => `row ${at}: colour is red\n`;
export const jsonRow = (at: number): string => `{"id":${at},"colour":"red"},`;
