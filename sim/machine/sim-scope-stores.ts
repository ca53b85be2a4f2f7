/** The disks of one machine's private namespaces. A power cut hits each on its own, as no transaction spans two. */
import type { ScopeStores } from "../../src/core/ports.ts";
import type { Prng } from "../engine/prng.ts";
import { SimDisk, type SimStoreOptions } from "./sim-disk.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";

export type ScopeDisk = {
  readonly scope: string;
  readonly generation: number;
  readonly disk: SimDisk;
};

export class SimScopeStores {
  disks: ScopeDisk[] = [];
  /** Called before the node deletes stores. */
  onRemove: (disks: readonly SimDisk[]) => void = () => undefined;
  readonly #prng: Prng;
  readonly #options: SimStoreOptions;

  constructor(prng: Prng, options: SimStoreOptions) {
    this.#prng = prng;
    this.#options = options;
  }

  /** As one process sees them. */
  of(clock: ProcessClock, origin = "here"): ScopeStores {
    const isOf = (scope: string, generation?: number) => (each: ScopeDisk) =>
      each.scope === scope && each.generation === (generation ?? each.generation);
    return {
      list: () => this.disks,
      open: (scope, generation) => {
        if (!this.disks.some(isOf(scope, generation))) {
          const name = `${scope}/${generation}`;
          const disk = new SimDisk(name, this.#prng.fork(name), this.#options);
          this.disks.push({ scope, generation, disk });
        }
        return {
          store: this.disks.find(isOf(scope, generation))!.disk.open(clock),
          origin,
        };
      },
      remove: async (scope, generation) => {
        this.onRemove(this.disks.filter(isOf(scope, generation)).map(({ disk }) => disk));
        this.disks = this.disks.filter((each) => !isOf(scope, generation)(each));
      },
    };
  }
}
