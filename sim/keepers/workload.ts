/** What users do: they edit few files and keys, so that they collide. */
import { encodeUtf8 } from "../../src/core/codec.ts";
import { counterAdd, counterDelete } from "../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../src/crdt/log.ts";
import { multiValueWrite } from "../../src/crdt/multi-value.ts";
import { recordChange } from "../../src/crdt/record.ts";
import { registerEntry } from "../../src/crdt/register.ts";
import { setAdd, setRemove } from "../../src/crdt/set.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { State } from "../../src/state/state.ts";
import type { Write } from "../../src/state/write.ts";
import type { Prng } from "../engine/prng.ts";
import { tokensOf } from "../folders/ledger.ts";
import { move, remove, save, treeOf } from "../folders/user.ts";
import type { Member } from "./member.ts";

const paths = ["secret-a", "secret-b", "secret-c", "secret-dir/a", "secret-dir/b", "secret-dir/c"];

const tokenOf = (number: number): string => `t${String(number).padStart(4, "0")}`;

export class Workload {
  /** The tokens of the files that no user has overwritten or deleted. */
  readonly wanted = new Set<string>();
  readonly #prng: Prng;
  readonly #onContent: (data: string) => void;
  readonly #touched = new Map<Member, string[]>();
  /** The token that each has replaced in its file. */
  readonly #parents = new Map<string, string>();
  /** The tokens whose file a user has deleted, or has moved before putting another one in its place. */
  readonly #ended = new Set<string>();
  /** The tokens that were moved away from each path. */
  readonly #movedFrom = new Map<string, string[]>();
  #tokens = 0;

  constructor(prng: Prng, onContent: (data: string) => void) {
    this.#prng = prng;
    this.#onContent = onContent;
  }

  /** Returns what was done. */
  edit(laptop: Member): string {
    const prng = this.#prng;
    const isOwn = (path: string): boolean =>
      laptop.role !== "partial" || path.startsWith("secret-dir/");
    const files = new Map(
      Object.entries(treeOf(laptop)).filter(([path, data]) => data !== "/" && isOwn(path)),
    );
    const free = paths.filter((path) => isOwn(path) && !files.has(path));
    const isNew = files.size === 0 || (free.length > 0 && prng.chance(0.3));
    const path = prng.pick(isNew ? free : [...files.keys()]);
    const roll = isNew ? 9 : prng.below(10);
    if (isNew) this.#reuse(path);
    if (roll < 3 && free.length > 0) {
      const [to, data] = [prng.pick(free), files.get(path)!];
      this.#touch(laptop, data);
      this.#reuse(to);
      this.#movedFrom.set(path, [...(this.#movedFrom.get(path) ?? []), tokensOf(data)[0]!]);
      move(laptop, path, to);
      return `moves ${path} to ${to}${roll === 0 ? `, and ${this.#save(laptop, to, data)}` : ""}`;
    }
    if (roll > 4) return this.#save(laptop, path, files.get(path) ?? "");
    this.#giveUp(files.get(path)!);
    this.#end(tokensOf(files.get(path)!)[0]);
    remove(laptop, path);
    return `removes ${path}`;
  }

  /** See `Oracle.heirsOf`. */
  heirsOf(token: string): string[] | undefined {
    if (this.#ended.has(token)) return undefined;
    const children = [...this.#parents].flatMap(([child, parent]) =>
      parent === token ? child : [],
    );
    return [token, ...children.flatMap((child) => this.heirsOf(child) ?? [])];
  }

  /** A user has put this machine's version in the place of all others. */
  endAll(): void {
    for (let at = 0; at < this.#tokens; at++) this.#end(tokenOf(at));
  }

  #end(token: string | undefined): void {
    for (let each = token; each !== undefined; each = this.#parents.get(each))
      this.#ended.add(each);
  }

  /** The keeper then sees a replacement, and only its history has the file that was moved. */
  #reuse(path: string): void {
    for (const token of this.#movedFrom.get(path) ?? []) this.#end(token);
  }

  #save(laptop: Member, path: string, before: string): string {
    const prng = this.#prng;
    this.#giveUp(before);
    const token = tokenOf(this.#tokens++);
    if (before !== "") this.#parents.set(token, tokensOf(before)[0]!);
    const length = prng.pick([2, 2, 2, 12, 40, 150]);
    // The lines of one kind of file repeat, so that its chunks do.
    const isUniform = prng.chance(0.3);
    const data = Array.from(
      { length },
      (_, at) => `${token}\n${at < 2 || isUniform ? "" : `${at} `}`,
    ).join("");
    this.wanted.add(token);
    this.#touch(laptop, data);
    this.#onContent(data);
    save(laptop, path, data, prng.pick(["in place", "by rename"]));
    return `saves ${token} as ${path}, ${data.length} bytes`;
  }

  /** The writers refuse what a laptop had not sent when it lost the right to write. What it had confirmed is checked in the log. */
  giveUpEditsOf(laptop: Member): void {
    for (const data of this.#touched.get(laptop) ?? []) this.#giveUp(data);
  }

  #touch(laptop: Member, data: string): void {
    this.#touched.set(laptop, [...(this.#touched.get(laptop) ?? []), data]);
  }

  #giveUp(data: string): void {
    for (const token of tokensOf(data)) this.wanted.delete(token);
  }

  /** Returns a write of any data type. */
  write(state: State): Write {
    const prng = this.#prng;
    const key = `secret-${prng.below(3)}`;
    const value = {
      kind: "text",
      bytes: encodeUtf8(`secret ${prng.u32()}`.repeat(prng.pick([1, 1, 30]))),
    } as const;
    const writes: (() => Write)[] = [
      () => registerEntry(key, value),
      () => registerEntry(key, value),
      () => registerEntry(key, undefined),
      () => registerEntry(key, undefined),
      () => multiValueWrite(state, scopeNamespace, key, prng.chance(0.6) ? value : undefined),
      () => (prng.chance(0.8) ? counterAdd(key, 1n) : counterDelete(key)),
      () => (prng.chance(0.6) ? setAdd : setRemove)(state, scopeNamespace, "secret", key),
      () => (prng.chance(0.8) ? logAppend(key, value) : logDelete(key)),
      () => recordChange(state, scopeNamespace, key, [{ name: "secret", value }]),
    ];
    return prng.pick(writes)();
  }
}
