/** Files that a program has written here and may not have flushed. The engine flushes only what it downloads. */
import { folderLimits } from "../limits.ts";
import { parentOf } from "../model/paths.ts";
import type { BaseChange, NewBase } from "../store/folder-index.ts";
import type { AuditDeps } from "./parts.ts";

export class Unflushed {
  readonly #deps: AuditDeps;
  /** With the time by which the system has written them back. */
  readonly #paths = new Map<string, { readonly safeMs: number }>();
  #flushing: Promise<void> | undefined;
  readonly #onSafe: (path: string) => void;

  constructor(deps: AuditDeps, onSafe: (path: string) => void) {
    this.#onSafe = onSafe;
    this.#deps = deps;
  }

  has(path: string): boolean {
    return (this.#paths.get(path)?.safeMs ?? -Infinity) > this.#deps.clock.monotonicMs();
  }

  add(path: string, base: NewBase | undefined): void {
    const { clock, writeBack } = this.#deps;
    const ageMs = Math.abs(clock.wallMs() - (base?.stat?.ctimeMs ?? Infinity));
    const leftMs = folderLimits.writeBackMs - ageMs;
    if (leftMs > 0 && !writeBack.covers(base!.stat!))
      this.#paths.set(path, { safeMs: clock.monotonicMs() + leftMs });
    else this.#paths.delete(path);
  }

  onBase({ path, next, isFlushed }: BaseChange): void {
    this.add(path, isFlushed ? undefined : next);
  }

  /** Those that fail, such as a locked file on Windows, stay. */
  flush(): Promise<void> {
    return (this.#flushing ??= this.#flushAll().finally(() => (this.#flushing = undefined)));
  }

  async #flushAll(): Promise<void> {
    for (const path of this.#paths.keys()) if (!this.has(path)) this.#remove(path);
    const left = [...this.#paths.keys()];
    if (left.length > folderLimits.flushedPaths) await this.#deps.writeBack.flush();
    while (left.length > 0 && this.#deps.engine() !== undefined)
      await this.#flush(left.splice(0, folderLimits.flushedPaths));
  }

  #remove(path: string): void {
    this.#paths.delete(path);
    this.#onSafe(path);
  }

  async #flush(paths: readonly string[]): Promise<void> {
    const { disk, writeBack } = this.#deps;
    const before = paths.map((path) => this.#paths.get(path));
    const { found } = await disk.inspect(paths);
    const results = await Promise.allSettled(
      found.map(
        async (each) =>
          each.kind === "file" && !writeBack.covers(each.stat) && disk.flush([each.at], "file"),
      ),
    );
    const parents = found.flatMap((each) => ("at" in each ? parentOf(each.at) : []));
    await disk.flush([...new Set(parents)], "directory");
    for (const [at, path] of paths.entries()) {
      const isFlushed = "at" in found[at]! && results[at]!.status === "fulfilled";
      if (isFlushed && this.#paths.get(path) === before[at]) this.#remove(path);
    }
  }
}
