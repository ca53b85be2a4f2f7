/**
 * Knows what users wrote and what they gave up, and checks the invariants of docs/internals/folders.md; the numbers in its messages are
 * theirs. Each line of a file is a token that was written once.
 */
import { hashOf } from "../../src/features/folders/model/content.ts";
import { ignoreFile } from "../../src/features/folders/model/paths.ts";
import { isUneditedCopy } from "../../testnet/model/folder-user.ts";
import { chunkBytes, type Machine } from "./machine.ts";
import { entriesOf, treeOf } from "./user.ts";

export const textLines = 7;

export const tokensOf = (data: string): string[] => data.match(/t\d{4}/g) ?? [];
const keyOf = (path: string, data: string): string => `${path.normalize()} ${data}`;

export class Ledger {
  readonly violations = new Set<string>();
  /** Tokens that no user has overwritten or deleted. */
  readonly #wanted = new Set<string>();
  readonly #contents = new Set<string>();
  /** Path and bytes of files that a user replaced or removed after they were synchronized. */
  readonly #dead = new Set<string>();
  /** Those that a user put there more than once, which may rightly return. */
  readonly #placements = new Map<string, number>();
  /**
   * Contents and paths that may rightly stay. A change of the mode is an edit, which follows a rename and beats a deletion; and a path that
   * is hidden by another spelling of its name is sent again when that one goes.
   */
  readonly mayReturn = new Set<string>();
  #tokens = 0;

  newLine(): string {
    const token = `t${`${this.#tokens++}`.padStart(4, "0")}`;
    this.#wanted.add(token);
    return `${token}\n`;
  }

  /** Runs something that a user does, and notes what it added and removed. */
  record(machine: Machine, act: () => void): void {
    const before = treeOf(machine);
    const wasSynchronized = (path: string, data: string): boolean => {
      const content = machine.running?.index.base(path)?.content;
      return content?.kind === "file" && data.length <= chunkBytes && content.hash === hashOf(data);
    };
    act();
    const after = treeOf(machine);
    for (const path of Object.keys(after)) {
      if (path !== path.normalize() && path.normalize() in after)
        this.mayReturn.add(path.normalize());
    }
    const left = new Set(Object.values(after).flatMap(tokensOf));
    for (const [path, data] of Object.entries(before)) {
      if (after[path] === data) continue;
      const isMoved = Object.entries(after).some(
        ([to, moved]) => moved === data && before[to] !== data,
      );
      const kept = new Set(tokensOf(isMoved ? data : (after[path] ?? "")));
      for (const token of tokensOf(data))
        if (!kept.has(token) || !left.has(token)) this.#wanted.delete(token);
      if (machine.mayWrite && wasSynchronized(path, data)) this.#dead.add(keyOf(path, data));
    }
    for (const [path, data] of Object.entries(after)) {
      if (before[path] !== data) this.placed(path, data);
    }
  }

  placed(path: string, data: string): void {
    this.#contents.add(data);
    this.#placements.set(keyOf(path, data), (this.#placements.get(keyOf(path, data)) ?? 0) + 1);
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

  checkNothingResurrected(machine: Machine): void {
    for (const [path, data] of Object.entries(treeOf(machine))) {
      const isBack =
        this.#dead.has(keyOf(path, data)) && this.#placements.get(keyOf(path, data)) === 1;
      if (
        !isBack ||
        path === ignoreFile ||
        isUneditedCopy(path, data) ||
        machine.running!.engine.problemOf(path.normalize())?.kind === "impossible" ||
        this.mayReturn.has(data) ||
        this.mayReturn.has(path.normalize().split("/")[0]!)
      )
        continue;
      this.violations.add(
        `3: ${machine.name} has a version of ${path} that was replaced or deleted`,
      );
    }
  }
}
