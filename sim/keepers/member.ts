/** A laptop or a keeper: a whole node, with the real keepers' code and, if the namespace is a folder, the real engine. */
import type { PeerId } from "../../src/core/ports.ts";
import type { DataSet } from "../../src/durability/data-set.ts";
import { scopeData } from "../../src/durability/scope-data.ts";
import { FolderData, folderDataId } from "../../src/features/files/folders/audit/folder-data.ts";
import { WriteBack } from "../../src/features/files/folders/disk/write-back.ts";
import { Engine } from "../../src/features/files/folders/engine/engine.ts";
import { readLocalBlocks } from "../../src/features/files/folders/engine/local-blocks.ts";
import type { BlockSource, EngineDeps } from "../../src/features/files/folders/engine/parts.ts";
import { hashOf } from "../../src/features/files/folders/model/content.ts";
import { Patterns } from "../../src/features/files/folders/model/ignore-rules.ts";
import {
  type FolderContents,
  folderContents,
  withSealedSource,
} from "../../src/features/files/folders/sealed-copies.ts";
import { FolderIndex } from "../../src/features/files/folders/store/folder-index.ts";
import type { KeepersDeps } from "../../src/features/files/keepers/deps.ts";
import type { Envelopes } from "../../src/features/files/keepers/format/envelopes.ts";
import { Keepers } from "../../src/features/files/keepers/keepers.ts";
import type { KeeperSizes } from "../../src/features/files/keepers/limits.ts";
import type { RemovalContext } from "../../src/features/files/keepers/manage.ts";
import { sealedCopiesOf } from "../../src/features/files/keepers/sealed-copies.ts";
import { withKeepers } from "../../src/features/files/keepers/sealed-data.ts";
import type { HeldScope } from "../../src/private-namespaces/held-scope.ts";
import type { Policy } from "../../src/private-namespaces/policy.ts";
import type { ScopeCopy } from "../../src/private-namespaces/scope-copy.ts";
import { silentLog } from "../../harness/silent-log.ts";
import type { Prng } from "../engine/prng.ts";
import { diskOf, type Drive, watcherOf } from "../folders/drive.ts";
import { chunkBytes } from "../folders/machine.ts";
import { SimFiles } from "../folders/sim-files.ts";
import type { Process, SimNode } from "../machine/sim-node.ts";
import type { SimCalls } from "../transport/sim-calls.ts";
import type { KeeperLinks } from "./calls.ts";
import { simEnvelopes } from "./envelopes.ts";
import { KeeperDisk } from "./keeper-disk.ts";

export const sizes: KeeperSizes = {
  packBytes: 512,
  segmentBytes: 2_048,
  inlineBytes: 768,
  paddingBytes: 64,
  pageBytes: 128,
  commitBlockBytes: 1_500,
  commitBundleBytes: 3_000,
  readBytes: 256,
  smallFileBytes: 400,
  garbageBytesMin: 4_096,
  slackBytesMax: 8_192,
};

/** `partial` syncs only one directory. */
export type Role = "keeper" | "laptop" | "partial";

export type Surroundings = {
  readonly members: readonly Member[];
  readonly links: KeeperLinks;
  readonly audits: SimCalls;
  readonly isFolder: boolean;
  scope(): string;
  onSeal(member: Member, publicKeys: readonly Uint8Array[]): void;
  onCopy(copy: ScopeCopy): void;
  onBug(member: Member, text: string): void;
};

type RunningFolder = {
  readonly parts: Pick<EngineDeps, "disk" | "index" | "mayWrite">;
  readonly copy: ScopeCopy;
  readonly engine: Engine;
  readonly data: FolderData;
  readonly contents: FolderContents;
};

const followMs = 250;

export class Member implements Drive {
  readonly node: SimNode;
  readonly role: Role;
  readonly files: SimFiles;
  readonly disk: KeeperDisk;
  readonly envelopes: Envelopes;
  readonly machine = { isMetered: false };
  readonly eventLoss = 0;
  readonly readMs = 0;
  quotaBytes = 0;
  /** While it is false, the user has not joined the namespace. */
  joins = true;
  keepers: Keepers | undefined;
  folder: RunningFolder | undefined;
  loseWatches: Drive["loseWatches"] = () => undefined;
  readonly #world: Surroundings;
  readonly #prng: Prng;
  readonly #watched = new WeakSet<ScopeCopy>();

  constructor(world: Surroundings, node: SimNode, role: Role, prng: Prng) {
    this.#world = world;
    this.node = node;
    this.role = role;
    this.#prng = prng;
    this.files = new SimFiles("linux", () => node.wallMs());
    this.disk = new KeeperDisk(prng.fork("sealed"));
    this.envelopes = simEnvelopes(prng, (keys) => world.onSeal(this, keys));
    node.onStart = (process) => this.#onStart(process);
  }

  get name(): string {
    return this.node.name;
  }

  get peer(): PeerId {
    return this.node.peer;
  }

  get held(): HeldScope | undefined {
    return this.node.process?.node.scopes.get(this.#world.scope());
  }

  get policy(): Policy | undefined {
    return this.node.process?.node.scopes.policies.get(this.#world.scope());
  }

  /** What the commands for keepers need of a daemon. */
  get context(): RemovalContext {
    const [process, keepers] = [this.node.process!, this.keepers!];
    const features = new Map([["keepers", { sealedCopies: sealedCopiesOf(process, keepers) }]]);
    const daemon = { features: () => features };
    return {
      ...process,
      members: process.node.members,
      keepers,
      daemon,
    } as object as RemovalContext;
  }

  beforeCall(): void {}

  crash(how: "kill" | "power cut"): void {
    if (this.node.process === undefined) return;
    this.node.crash(how);
    [this.keepers, this.folder] = [undefined, undefined];
    if (how === "kill") return;
    this.files.powerCut(this.#prng);
    this.disk.powerCut();
  }

  #onStart(process: Process): void {
    const { admission, clock, metrics, net, node } = process;
    const world = this.#world;
    const random = this.#prng;
    const note = (message: string, fields = {}): void =>
      this.node.note(`${message} ${JSON.stringify(fields)}`);
    const warn = (message: string, fields = {}): void =>
      /failed|could not/.test(message)
        ? world.onBug(this, `${message} ${JSON.stringify(fields)}`)
        : note(message, fields);
    const deps: KeepersDeps = {
      clock,
      random,
      metrics,
      net,
      node,
      sizes,
      chunkBytes,
      log: { ...silentLog, debug: note, info: note, warn },
      identity: this.node.identity,
      machine: this.machine,
      roster: admission.roster,
      calls: world.links.of(this.peer, clock),
      envelopes: this.envelopes,
      files: this.disk.of(clock),
      quotaBytes: () => this.quotaBytes,
      contentsOf: () => this.folder?.contents,
    };
    const keepers = (this.keepers = new Keepers(deps));
    if (this.role === "keeper") return;
    node.durability.start({
      ...world.audits.of(this.peer, clock),
      dataSets: () =>
        this.#dataSets(process).map((data) => (keepers ? withKeepers(deps, keepers, data) : data)),
    });
    node.members.onChange(() => this.folder?.engine.onNewSources());
    const follow = async (): Promise<void> => {
      await this.#follow(process);
      clock.after(followMs, () => void follow());
    };
    void follow();
  }

  #dataSets({ clock, node }: Process): DataSet[] {
    const { folder, held } = this;
    if (held === undefined) return [];
    const entries = scopeData(node.scopes, held, clock);
    return folder
      ? [entries, folder.data.dataSet(folderDataId(held.id), "notes", entries)]
      : [entries];
  }

  /** Joins once it may, and runs the engine as `Folder.update` does. */
  async #follow(process: Process): Promise<void> {
    const { held, policy, folder } = this;
    const access = policy?.accessOf(this.peer) ?? "none";
    if (held === undefined)
      return access !== "none" && this.joins ? process.node.scopes.join(policy!) : undefined;
    const copy = held.current;
    if (!this.#watched.has(copy)) this.#world.onCopy(copy);
    this.#watched.add(copy);
    const runs = this.#world.isFolder && this.joins && access !== "none" && copy.isReady;
    if (
      folder &&
      (!runs || folder.copy !== copy || folder.parts.mayWrite !== (access === "write"))
    ) {
      this.folder = undefined;
      await folder.engine.stop();
    } else if (runs && folder === undefined) {
      this.folder = this.#startFolder(process, held);
      this.keepers?.onContents(held.id);
    }
  }

  #startFolder(
    { clock, node: { durability, retention } }: Process,
    held: HeldScope,
  ): RunningFolder {
    const { current: copy, sync } = held;
    const disk = diskOf(this, this.#prng, clock);
    const index = new FolderIndex(copy.store, clock, chunkBytes);
    index.onBase(() => durability.onChange());
    const deps: EngineDeps = {
      clock,
      index,
      disk,
      chunkBytes,
      random: this.#prng,
      log: silentLog,
      self: this.peer,
      id: held.id,
      state: copy.state,
      node: held.serve().node,
      writeBack: new WriteBack(clock, disk),
      source: withSealedSource(this.#holders(), held.id, () => this.keepers),
      mayWrite: held.access === "write",
      only: this.role === "partial" ? ["secret-dir"] : [],
      mergeable: new Patterns(""),
      retention,
      historyCap: () => undefined,
      hasCaughtUp: () => sync.isFilled || Number.isFinite(sync.equalToWriterMs),
      hasHeardAll: () => false,
      openWatcher: (listener) => watcherOf(this, this.#prng, listener, clock),
      onJoined: () => undefined,
    };
    const engine = new Engine(deps, index.meta === undefined);
    const data = new FolderData({ ...deps, engine: () => engine, isPaused: () => false });
    return { parts: deps, copy, engine, data, contents: folderContents(deps, engine) };
  }

  /** The laptops that it is connected to, as a source of blocks. */
  #holders(): BlockSource {
    const { clock } = this.node.process!;
    const others = (): Member[] =>
      this.#world.members.filter(
        ({ folder, peer }) => folder && this.held?.sync.neighbours.includes(peer),
      );
    return {
      problem: () => (others().length > 0 ? undefined : "no member that has it is online"),
      fetch: async (wanted, take, signal) => {
        const missing = new Set(wanted.map(({ hash }) => hash));
        for (const other of others()) {
          await clock.sleep(this.#prng.between(1, 80), signal);
          const read = other.folder
            ? readLocalBlocks(other.folder.parts, [...missing], "writer").catch(() => [])
            : [];
          const found = await Promise.race([read, clock.sleep(100).then(() => [])]);
          const blocks = found.flatMap((bytes) => (bytes ? { hash: hashOf(bytes), bytes } : []));
          await take(blocks.filter(({ hash }) => missing.delete(hash)));
        }
      },
    };
  }
}
