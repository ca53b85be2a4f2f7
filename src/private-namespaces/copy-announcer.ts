/** Keeps what this node says in `sys` about its copies true. Others find the holders of a scope by it. */
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log, PeerId } from "../core/ports.ts";
import type { CopyNeeds } from "./copy-needs.ts";
import type { ScopeId } from "./genesis.ts";
import type { HeldScope } from "./held-scope.ts";
import type { Policies, PolicyWrite } from "./policies.ts";
import type { ScopeCopy } from "./scope-copy.ts";

type CopyAnnouncerDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly self: PeerId;
  readonly policies: Policies;
  readonly needs: CopyNeeds;
  readonly held: () => readonly HeldScope[];
  /** What was announced of such a copy stays, so that others keep the deletions that it lacks. */
  readonly isUnreadable: (id: ScopeId) => boolean;
};

/** Between writes, so that two clones of a node do not correct each other at the speed of gossip. */
const pauseMs = 500;

/** A release that never collects deletions writes the register again without `collects`. */
export function copyFields({ record }: ScopeCopy): PolicyWrite["fields"] {
  return { ...record, collects: true };
}

export class CopyAnnouncer {
  readonly #deps: CopyAnnouncerDeps;
  /** A scope without an entry keeps what was announced, as it must until the folders have started. */
  readonly #listOnly = new Map<ScopeId, boolean>();
  #isBusy = false;
  #isStopped = false;
  #cancelPause: (() => void) | undefined;

  constructor(deps: CopyAnnouncerDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelPause?.();
  }

  setListOnly(scope: ScopeId, isListOnly: boolean): void {
    this.#listOnly.set(scope, isListOnly);
    void this.update();
  }

  /** Retries until it succeeds. */
  async update(): Promise<void> {
    const { clock, log, policies } = this.#deps;
    const writes = this.#isBusy || this.#isStopped ? [] : this.#missing();
    if (writes.length === 0) return;
    this.#isBusy = true;
    await policies.write(writes).catch((error: unknown) => {
      log.debug("could not announce a copy; will retry", { reason: toCoterieError(error).message });
    });
    if (this.#isStopped) return;
    this.#cancelPause = clock.after(pauseMs, () => {
      this.#isBusy = false;
      void this.update();
    });
  }

  #missing(): PolicyWrite[] {
    const { self, policies, needs, held, isUnreadable } = this.#deps;
    const own = policies.registersOf(self);
    const purged = own.filter(({ name, scope }) => name === "copy" && !isUnreadable(scope));
    const wanted = new Map<string, PolicyWrite["fields"]>();
    for (const { scope } of purged) wanted.set(scope, { state: "none" });
    const geneses: PolicyWrite[] = [];
    for (const { id: scope, sync } of held()) {
      const policy = policies.get(scope);
      const needed = policy !== undefined && needs.has(policy);
      const listOnly = this.#listOnly.get(scope) ?? policy?.listOnly.has(self);
      wanted.set(scope, {
        ...copyFields(sync.copy),
        ...(needed && { needed }),
        ...(listOnly && { listOnly }),
      });
      const genesis = policy?.genesis;
      // missing after a crash while the scope was created, or after a repair
      if (genesis?.creator === self) geneses.push({ scope, name: "genesis", fields: genesis });
    }
    const copies = Array.from(wanted, ([scope, fields]) => ({ scope, name: "copy", fields }));
    const textOf = ({ scope, name, fields }: PolicyWrite) => JSON.stringify([scope, name, fields]);
    const written = new Set(own.map(textOf));
    return [...geneses, ...copies].filter((write) => !written.has(textOf(write)));
  }
}
