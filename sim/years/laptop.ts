/** A laptop of the story: its node, its backups and copies, and what can happen to its disk while it is off. */
import type { Store } from "../../src/core/ports.ts";
import { rebuildStore } from "../../src/daemon/rebuild-store.ts";
import { StateRestorer } from "../../src/features/backup/restore-state.ts";
import { readRecency } from "../../src/reconciliation/recency.ts";
import { stateHash, type StateHash } from "../../src/state/fingerprints.ts";
import { State } from "../../src/state/state.ts";
import { tables } from "../../src/state/tables.ts";
import type { Prng } from "../prng.ts";
import { subjectName } from "../recorded-state.ts";
import type { Process, SimNode } from "../sim-node.ts";
import { network } from "../trust.ts";
import { ProcessClock, type VirtualTime } from "../virtual-clock.ts";
import { DiskOracle, type DiskPast, type Entries } from "./oracle.ts";
import type { Mishap } from "./story.ts";

type Rows = readonly [string, Uint8Array][];
type Copy = { readonly rows: Rows; readonly past: DiskPast };
type Backup = {
  readonly info: ConstructorParameters<typeof StateRestorer>[2];
  readonly bundles: readonly Uint8Array[];
  readonly sum: StateHash;
  readonly heard: Entries;
};

type LaptopDeps = {
  readonly node: SimNode;
  readonly time: VirtualTime;
  readonly prng: Prng;
  readonly report: (violation: string) => void;
  /** See `DiskOracle`. */
  readonly originals: Map<string, string>;
};

export class Laptop {
  readonly node: SimNode;
  readonly oracle: DiskOracle;
  /** Its wall clock when it was last switched off. */
  offAtMs: number | undefined;
  readonly #deps: LaptopDeps;
  readonly #backups: Backup[] = [];
  readonly #copies: Copy[] = [];
  #origins = 0;

  constructor(deps: LaptopDeps) {
    this.#deps = deps;
    this.node = deps.node;
    this.oracle = new DiskOracle(deps.node.name, deps.report, deps.originals);
    this.oracle.onDropped = ({ hash, subject }) => {
      if (!this.node.saved.has(hash)) deps.report(`dropped unsaved: ${subjectName(subject)}`);
    };
    this.node.onStart = ({ node, state }) => {
      node.onChange((keys) => this.oracle.onChange(state, keys));
      this.oracle.watch(state);
    };
  }

  async switchOff(isKilled: boolean): Promise<void> {
    const { node } = this;
    const { process } = node;
    if (process === undefined) return;
    if (isKilled) node.crash("kill");
    else await node.stop();
    process.clock.end();
    this.offAtMs = node.wallMs();
  }

  backUp({ state }: Process): void {
    const bundles = [...state.batchSlices(2 ** 20)].flat().map(({ bundle }) => bundle);
    const { equalMs } = readRecency(state.signed);
    const info = { createdAt: this.node.wallMs(), equalMs, peerId: this.node.peer };
    this.#backups.push({ info, bundles, sum: stateHash(state), heard: this.oracle.past.heard });
  }

  /** Returns false if the mishap cannot happen, such as a restore without a backup. */
  suffer({ kind, pick }: Mishap): boolean {
    const rows = [...this.node.disk.rows()];
    const backup = this.#backups[pick % this.#backups.length];
    const copy = this.#copies[pick % this.#copies.length];
    if (rows.length === 0) return false;
    if (kind === "copied") this.#copies.push({ rows, past: this.oracle.past });
    else if (kind === "moved") this.#install({ rows, past: this.oracle.past });
    else if (kind === "repaired") this.#repair(rows);
    else if (kind === "restored" && backup !== undefined) this.#restore(backup);
    else if (kind === "put back" && copy !== undefined) this.#install(copy);
    else return false;
    return true;
  }

  #install({ rows, past }: Copy): void {
    this.node.disk.replaceRows(rows);
    this.node.origin = `file ${++this.#origins}`;
    this.oracle.replaceDisk(past);
  }

  /** The deletions that such a store has held are those that its next start finds in it. */
  #newStore(heard: Entries): Store {
    this.#install({ rows: [], past: { heard, deletions: new Map() } });
    return this.node.disk.open(new ProcessClock(this.#deps.time, () => this.node.wallMs()));
  }

  #restore({ info, bundles, sum, heard }: Backup): void {
    const store = this.#newStore(heard);
    const { identity, origin } = this.node;
    const state = new State({ store, identity, network, random: this.#deps.prng, origin });
    const restorer = new StateRestorer(store, state, info);
    restorer.add(bundles);
    const { problem } = restorer.finish(sum);
    if (problem !== undefined) this.#deps.report(`unusable backup: ${problem}`);
  }

  /** Damages some rows, mostly the latest batches, of which other laptops have the fewest copies. */
  #repair(rows: Rows): void {
    const { prng } = this.#deps;
    const tableOf = ([name]: Rows[number]): number => name.charCodeAt(0);
    const batches = rows.filter((row) => tableOf(row) === tables.batches);
    const damaged = [
      ...prng.some(batches.slice(-8), prng.below(4)),
      ...prng.some(batches, prng.below(3)),
      ...prng.some(rows, 1 + prng.below(3)),
    ];
    const readable = rows.filter((row) => !damaged.includes(row));
    const scan = {
      isTruncated: false,
      rows: readable.length,
      damagedRows: damaged.length,
      damagedTables: new Set(damaged.map(tableOf)),
      damagedPages: 0,
    };
    const store = this.#newStore(this.oracle.past.heard);
    rebuildStore(
      (visit) => {
        for (const [name, value] of readable)
          visit(Buffer.from(name, "latin1"), Buffer.from(value), false);
        return scan;
      },
      { store, identity: this.node.identity, network, random: prng },
    );
  }
}
