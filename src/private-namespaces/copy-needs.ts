/** What on this node needs a local copy of a sharded scope. Needs are derived on demand, so none outlives its cause. */
import type { PeerId } from "../core/ports.ts";
import type { Policy } from "./policy.ts";

/** `user` is a phrase such as `hook deploy`, and `removal` is the command that removes it. */
export type CopyNeed = { readonly user: string; readonly removal: string };

type NeedSource = (policy: Policy) => CopyNeed[];

export class CopyNeeds {
  /** Sources call this when their needs have changed. */
  readonly onChange: () => void;
  readonly #self: PeerId;
  readonly #sources: NeedSource[] = [];
  #areKnown = true;

  constructor(self: PeerId, onChange: () => void) {
    this.#self = self;
    this.onChange = onChange;
  }

  /** False while sources have yet to be added. No copy is handed off then. */
  get areKnown(): boolean {
    return this.#areKnown;
  }

  setKnown(areKnown: boolean): void {
    this.#areKnown = areKnown;
    this.onChange();
  }

  /** A source is never removed, or copies would leave while the daemon stops. */
  add(source: NeedSource): void {
    this.#sources.push(source);
    this.onChange();
  }

  of(policy: Policy): CopyNeed[] {
    return policy.sharding === undefined ? [] : this.#sources.flatMap((source) => source(policy));
  }

  /** Until the needs are known, this node's last announcement stands. */
  has(policy: Policy): boolean {
    return this.#areKnown ? this.of(policy).length > 0 : policy.neededOn.has(this.#self);
  }
}
