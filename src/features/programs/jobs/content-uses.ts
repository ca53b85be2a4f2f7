import type { Clock } from "../../../core/ports.ts";
import type { Content, ContentStore } from "../../files/content-store.ts";
import type { Outcome } from "./protocol.ts";

type Stored = Pick<Content, "cid">;

const releaseDelayMs = 1_000;

/** Counts the jobs that need each file or folder, since equal ones are stored once. Releases those that no job needs. */
export class ContentUses {
  readonly #clock: Clock;
  readonly #content: Pick<ContentStore, "kept" | "release">;
  readonly #counts = new Map<string, number>();
  /** Those whose release is delayed. */
  readonly #unused = new Set<string>();

  constructor(clock: Clock, content: Pick<ContentStore, "kept" | "release">) {
    this.#clock = clock;
    this.#content = content;
  }

  /** To be called once all jobs are known: releases what a daemon that was killed did not need any more. */
  releaseOthers(): void {
    for (const cid of this.#content.kept()) if (!this.#counts.has(cid)) this.#content.release(cid);
  }

  add(contents: readonly Stored[]): void {
    for (const { cid } of contents) this.#counts.set(cid, (this.#counts.get(cid) ?? 0) + 1);
  }

  remove(contents: readonly Stored[]): void {
    for (const { cid } of contents) {
      const count = (this.#counts.get(cid) ?? 1) - 1;
      this.#counts.set(cid, count);
      if (count > 0) continue;
      this.#unused.add(cid);
      // later, since another job may just have stored the same content
      this.#clock.after(releaseDelayMs, () => this.#releaseUnused(cid));
    }
  }

  /** Releases without the delay. No job may be storing its result meanwhile. */
  releaseNow(): void {
    for (const cid of this.#unused) this.#releaseUnused(cid);
  }

  #releaseUnused(cid: string): void {
    this.#unused.delete(cid);
    if (this.#counts.get(cid) !== 0) return;
    this.#counts.delete(cid);
    this.#content.release(cid);
  }
}

export function contentOf(outcome: Outcome | null): Content[] {
  const { files, stderr, stdout } = outcome ?? {};
  return [files, stdout, stderr].flatMap((content) => (content && "cid" in content ? content : []));
}
