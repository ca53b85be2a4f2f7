/** A laptop of the story: its node, its backups and copies, and what can happen to its disk while it is off. */
import { fromHex } from "../../src/core/hex.ts";
import type { Store } from "../../src/core/ports.ts";
import { rebuildStore } from "../../src/daemon/rebuild-store.ts";
import { StateRestorer } from "../../src/features/safety/backup/restore-state.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { encodeLastSync, readRecency } from "../../src/reconciliation/last-sync.ts";
import { BatchRecord } from "../../src/state/storage/batch-log.ts";
import { verifyBundle } from "../../src/state/format/bundle.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import { stateHash, type StateHash } from "../../src/state/storage/fingerprints.ts";
import { State } from "../../src/state/state.ts";
import { registerType, rosterNamespace } from "../../src/state/format/statements.ts";
import { metaKey, tables, typePrefix } from "../../src/state/storage/tables.ts";
import type { Prng } from "../engine/prng.ts";
import { subjectName } from "../machine/recorded-state.ts";
import type { Process, SimNode } from "../machine/sim-node.ts";
import { network } from "../trust.ts";
import { ProcessClock, type VirtualTime } from "../engine/virtual-clock.ts";
import { type AllWrites, DiskOracle, type DiskPast, type Entries } from "./oracle.ts";
import { heldBy } from "./private-namespace.ts";
import type { Mishap } from "./story.ts";

type Rows = readonly [string, Uint8Array][];
/** A store of the private namespace. A reader that has refilled its copy has several. */
type ScopeRows = { readonly id: string; readonly generation: number; readonly rows: Rows };
/** All stores of a laptop, with what the simulator knows about them. */
type Copy = {
  readonly rows: Rows;
  readonly scopes: readonly ScopeRows[];
  readonly origin: string;
  readonly watchedGeneration: number;
  readonly past: DiskPast;
};
type Scoped<Content> = { readonly id: string; readonly content: Content } | undefined;
type Backup = {
  readonly info: ConstructorParameters<typeof StateRestorer>[2];
  readonly bundles: readonly Uint8Array[];
  readonly scope: Scoped<readonly Uint8Array[]>;
  readonly sum: StateHash;
  readonly heard: Entries;
};

type LaptopDeps = {
  readonly node: SimNode;
  readonly time: VirtualTime;
  readonly prng: Prng;
  readonly report: (violation: string) => void;
  readonly allWrites: AllWrites;
};

export class Laptop {
  readonly node: SimNode;
  readonly oracle: DiskOracle;
  /** Its wall clock when it was last switched off. */
  offAtMs: number | undefined;
  /** The store of the private namespace that the oracle follows. */
  watchedGeneration = 1;
  readonly #deps: LaptopDeps;
  readonly #backups: Backup[] = [];
  #copies: Copy[] = [];
  #origins = 0;

  constructor(deps: LaptopDeps) {
    this.#deps = deps;
    this.node = deps.node;
    this.oracle = new DiskOracle(deps.node.name, deps.report, deps.allWrites);
    this.oracle.onDropped = ({ hash, subject }) => {
      if (!this.node.saved.has(hash)) deps.report(`dropped unsaved: ${subjectName(subject)}`);
    };
  }

  /** Lets the oracle follow the public state. Call it at each start. */
  watchPublicState({ node, state }: Process): void {
    node.onChange((keys) => this.oracle.onChange(state, keys));
    this.oracle.watch(state);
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
    const equalMs = encodeLastSync(readRecency(state.signed).lastSync);
    const info = { createdAt: this.node.wallMs(), equalMs, peerId: this.node.peer };
    const held = heldBy(this.node);
    const scope = held && { id: held.id, content: bundlesOf(held.current.state) };
    const { heard } = this.oracle.past;
    this.#backups.push({ info, bundles: bundlesOf(state), scope, sum: stateHash(state), heard });
  }

  /** Copies the disks, also while the laptop runs. */
  takeSnapshot(): void {
    this.#copies.push(this.#copy());
  }

  /** Removes from the disks and their copies what the earlier release would not have written. */
  prepareUpgrade(): void {
    const asEarlier = (copy: Copy): Copy => ({
      ...copy,
      rows: copy.rows.filter(isOfEarlierRelease),
      scopes: copy.scopes.map((each) => ({ ...each, rows: each.rows.filter(isOfEarlierRelease) })),
    });
    this.#copies = this.#copies.map(asEarlier);
    this.#install(asEarlier(this.#copy()));
  }

  /** Returns false if the mishap cannot happen, such as a restore without a backup. */
  suffer({ kind, pick }: Mishap): boolean {
    const now = this.#copy();
    const backup = this.#backups[pick % this.#backups.length];
    const copy = this.#copies[pick % this.#copies.length];
    if (now.rows.length === 0) return false;
    if (kind === "copied") this.takeSnapshot();
    else if (kind === "moved") this.#installElsewhere(now);
    else if (kind === "repaired") this.#repair(now);
    else if (kind === "restored" && backup !== undefined) this.#restore(backup);
    else if (kind === "put back" && copy !== undefined) this.#installElsewhere(copy);
    else if (kind === "rolled back" && copy !== undefined) this.#install(copy);
    else return false;
    return true;
  }

  #copy(): Copy {
    const { node, oracle, watchedGeneration } = this;
    const scopes = node.scopeStores.disks.map(({ scope: id, generation, disk }) => {
      return { id, generation, rows: [...disk.rows()] };
    });
    const rows = [...node.disk.rows()];
    return { rows, scopes, origin: node.origin, watchedGeneration, past: oracle.past };
  }

  #install(copy: Copy): void {
    const { disk, scopeStores } = this.node;
    disk.replaceRows(copy.rows);
    scopeStores.disks = [];
    for (const { id, generation, rows } of copy.scopes) {
      this.#openScope(id, generation);
      scopeStores.disks.at(-1)!.disk.replaceRows(rows);
    }
    this.node.origin = copy.origin;
    this.watchedGeneration = copy.watchedGeneration;
    this.oracle.replaceDisk(copy.past);
  }

  #installElsewhere(copy: Omit<Copy, "origin">): void {
    this.#install({ ...copy, origin: `file ${++this.#origins}` });
  }

  #clock(): ProcessClock {
    return new ProcessClock(this.#deps.time, () => this.node.wallMs());
  }

  #openScope(id: string, generation = 1): Store {
    return this.node.scopeStores.of(this.#clock()).open(id, generation).store;
  }

  /** The deletions that new stores have held are those that the next start finds in them. */
  #emptyDisks(heard: Entries, rows: Rows = []): void {
    const past = { heard, deletions: new Map() };
    this.#installElsewhere({ rows, scopes: [], watchedGeneration: 1, past });
  }

  #restore({ info, bundles, scope, sum, heard }: Backup): void {
    this.#emptyDisks(heard);
    const store = this.node.disk.open(this.#clock());
    const { identity, origin } = this.node;
    const parts = { identity, random: this.#deps.prng, origin };
    const restorer = new StateRestorer(
      store,
      new StateWithHistory({ ...parts, store, network }),
      info,
    );
    restorer.add(bundles);
    const { problem } = restorer.finish(sum);
    if (problem !== undefined) this.#deps.report(`unusable backup: ${problem}`);
    if (scope === undefined) return;
    const id = fromHex(scope.id);
    const state = new StateWithHistory({ ...parts, store: this.#openScope(scope.id), network: id });
    state.apply(scope.content.map((bundle) => verifyBundle(bundle, id)));
  }

  /** The damage hits the store that has the users' data. */
  #repair({ rows, scopes, watchedGeneration, past }: Copy): void {
    const scope = scopes.find(({ generation }) => generation === watchedGeneration);
    this.#emptyDisks(past.heard, scope && rows);
    if (scope === undefined) this.#rebuild(rows, this.node.disk.open(this.#clock()), network);
    else this.#rebuild(scope.rows, this.#openScope(scope.id), fromHex(scope.id));
  }

  /** Damages some rows, mostly the latest batches, of which other laptops have the fewest copies. A namespace may lose half. */
  #rebuild(rows: Rows, store: Store, id: Uint8Array): void {
    const { prng } = this.#deps;
    const isScope = id !== network;
    const batches = rows.filter((row) => tableOf(row) === tables.batches);
    const damaged = withoutSecondCopies([
      ...prng.some(batches.slice(-8), prng.below(4)),
      ...prng.some(batches, prng.below(Math.max(3, isScope ? batches.length / 2 : 0))),
      ...prng.some(rows, 1 + prng.below(3)),
    ]);
    const readable = rows.filter((row) => !damaged.includes(row));
    const scan = {
      isTruncated: false,
      rows: readable.length,
      damagedRows: damaged.length,
      damagedTables: new Set(damaged.map(tableOf)),
      damagedPages: 0,
    };
    rebuildStore(
      (visit) => {
        for (const [name, value] of readable)
          visit(Buffer.from(name, "latin1"), Buffer.from(value), false);
        return scan;
      },
      { store, identity: this.node.identity, network: id, random: prng },
    );
  }
}

const tableOf = ([name]: Rows[number]): number => name.charCodeAt(0);

const laterMetadata = ["confirmed/", "vouched/", "spans/", "running/"].map((name) =>
  Buffer.from(metaKey(name)).toString("latin1"),
);

function isOfEarlierRelease(row: Rows[number]): boolean {
  const [name] = row;
  return tableOf(row) !== tables.versions && !laterMetadata.some((each) => name.startsWith(each));
}

/** A repair cannot keep an admission if both its batch and its row of the keys table are damaged (docs/reference/exact-guarantees.md). */
function withoutSecondCopies(damaged: Rows): Rows {
  const losesStatement = damaged.some(
    (row) =>
      tableOf(row) === tables.batches && new BatchRecord(row[1]).namespace === rosterNamespace,
  );
  const prefix = typePrefix(rosterNamespace, mergeClasses.lastWriterWins, registerType);
  const isCopy = ([name]: Rows[number]): boolean =>
    name.startsWith(Buffer.from(prefix).toString("latin1"));
  return losesStatement ? damaged.filter((row) => !isCopy(row)) : damaged;
}

function bundlesOf(state: State): Uint8Array[] {
  return [...state.batchSlices(2 ** 20)].flat().map(({ bundle }) => bundle);
}
