/**
 * Knows what users wrote and what they gave up, and checks the invariants of docs/internals/folders.md; the numbers in its messages are
 * theirs. Each line of a file is a token that was written once.
 */
import type { Machine } from "./machine.ts";
import { Removals } from "./removals.ts";
import { entriesOf, treeOf } from "./user.ts";

export const textLines = 7;

export const tokensOf = (data: string): string[] => data.match(/t\d{4}/g) ?? [];

export class Ledger {
  readonly violations = new Set<string>();
  readonly removals: Removals;
  /** Tokens that no user has overwritten or deleted. */
  readonly #wanted = new Set<string>();
  readonly #contents = new Set<string>();
  #tokens = 0;

  constructor(machines: readonly Machine[]) {
    this.removals = new Removals(machines);
  }

  newLine(): string {
    const token = `t${`${this.#tokens++}`.padStart(4, "0")}`;
    this.#wanted.add(token);
    return `${token}\n`;
  }

  /** Runs something that a user does, and notes what it added and removed. */
  record(machine: Machine, act: () => void): void {
    const before = treeOf(machine);
    act();
    const after = treeOf(machine);
    this.removals.record(machine, before, after);
    const left = new Set(Object.values(after).flatMap(tokensOf));
    for (const [path, data] of Object.entries(before)) {
      if (after[path] === data) continue;
      const isMoved = Object.entries(after).some(
        ([to, moved]) => moved === data && before[to] !== data,
      );
      const kept = new Set(tokensOf(isMoved ? data : (after[path] ?? "")));
      for (const token of tokensOf(data))
        if (!kept.has(token) || !left.has(token)) this.#wanted.delete(token);
    }
    for (const [path, data] of Object.entries(after)) if (before[path] !== data) this.written(data);
  }

  written(data: string): void {
    this.#contents.add(data);
  }

  isWanted(token: string): boolean {
    return this.#wanted.has(token);
  }

  giveUp(data: string): void {
    for (const token of tokensOf(data)) this.#wanted.delete(token);
  }

  checkWholeFiles(machine: Machine): void {
    const isText = new RegExp(`^(?:t\\d{4}\\n){${textLines}}$`);
    for (const [path, { kind, data }] of entriesOf(machine)) {
      if (kind !== "file" || this.#contents.has(data) || isText.test(data)) continue;
      this.violations.add(`5: ${machine.name} has a part of ${path}`);
    }
  }

  checkNothingLost(machines: readonly Machine[]): void {
    const found = new Set(
      machines.flatMap((each) => Object.values(treeOf(each)).flatMap(tokensOf)),
    );
    for (const token of this.#wanted)
      if (!found.has(token)) this.violations.add(`1: ${token} is lost`);
  }
}
