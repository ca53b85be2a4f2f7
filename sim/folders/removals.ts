/** The synchronized versions that users have replaced or deleted. None may be back at the end (invariant 3), unless it is exempt. */
import type { EngineDeps } from "../../src/features/files/folders/engine/parts.ts";
import {
  absent,
  buildHashLists,
  bytesId,
  hashOf,
} from "../../src/features/files/folders/model/content.ts";
import { ignoreFile, parentOf } from "../../src/features/files/folders/model/paths.ts";
import { contendersOf } from "../../src/features/files/folders/model/planner.ts";
import { covers, type Vector } from "../../src/features/files/folders/model/vector.ts";
import type { NewBase } from "../../src/features/files/folders/store/folder-index.ts";
import { decodeLines } from "../../src/features/files/folders/store/journal-lines.ts";
import { liveVersions } from "../../src/features/files/folders/store/versions.ts";
import { chunkBytes, type Machine } from "./machine.ts";
import { type Tree, treeOf } from "./user.ts";

/** Each is a limit in docs/reference/exact-guarantees.md. */
type Exemption =
  | "concurrent"
  | "conflict copy"
  | "ignored"
  | "kept"
  | "not recorded"
  | "not sent before joining";

/** `index`: it has left. The others are replaced by an earlier copy. */
export type Loss = "index" | "store" | "directory";

type Removal = {
  readonly machine: Machine;
  readonly path: string;
  readonly data: string;
  readonly id: string;
  readonly base: NewBase;
  exemption?: Exemption | undefined;
};

/** As `bytesId`. */
export function idOf(data: string): string {
  if (data.startsWith("-> ")) return bytesId({ kind: "link", target: data.slice(3) });
  const chunks = data.match(new RegExp(`.{1,${chunkBytes}}`, "gs")) ?? [""];
  return `${buildHashLists(chunks.map(hashOf), chunkBytes).root}-${data.length}`;
}

const keyOf = (path: string, id: string): string => `${path.normalize()} ${id}`;

function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  lists.set(key, [...(lists.get(key) ?? []), item]);
}

export class Removals {
  readonly #machines: readonly Machine[];
  readonly #removals = new Map<string, Removal>();
  /** The versions that each machine has had as bases, by its name and their key. */
  readonly #bases = new Map<string, NewBase>();
  /** The machines whose users have put a version at its path, and those that have changed the mode of some bytes. */
  readonly #placers = new Map<string, Machine[]>();
  readonly #modeChangers = new Map<string, Machine[]>();
  /** The vectors with which machines have had a version. */
  readonly #vectors = new Map<string, Vector[]>();
  /** From the loss of their index or directory until they have joined again. */
  readonly #away = new Map<Machine, Loss>();
  /** Removals of received files that the index does not have yet. If it never gets them, they are exempt. */
  readonly #justArrived = new Map<string, Omit<Removal, "base">>();
  readonly #unjournalled = new Set<string>();
  readonly #indexes = new Map<Machine, EngineDeps["index"]>();

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
  }

  watch(machine: Machine, { index }: EngineDeps): void {
    this.#indexes.set(machine, index);
    index.onBase(({ path, next }) => {
      if (next === undefined) return;
      const key = keyOf(path, bytesId(next.content));
      const early = this.#justArrived.get(key);
      // without a receipt, it is fetched again
      if (early?.machine === machine && treeOf(machine)[path] !== early.data) {
        this.#justArrived.delete(key);
        this.#removals.set(key, { ...early, base: next });
      }
      if (next.stat === undefined) return;
      this.#bases.set(`${machine.name} ${key}`, next);
      append(this.#vectors, key, next.vector);
    });
  }

  /** A user has changed the machine's tree. */
  record(machine: Machine, before: Tree, after: Tree): void {
    if (!machine.mayWrite) return;
    for (const [spelled, data] of Object.entries(before)) {
      if (after[spelled] === data) continue;
      const [path, id] = [spelled.normalize(), idOf(data)];
      if (after[path] === data) continue; // it was a second spelling
      const key = keyOf(path, id);
      const earlier = this.#removals.get(key);
      if (earlier !== undefined && earlier.exemption === undefined) continue;
      const base = this.#bases.get(`${machine.name} ${key}`);
      const isArriving =
        bytesId(this.#indexes.get(machine)?.intents.get(path)?.result ?? absent) === id;
      if (base !== undefined && !isArriving)
        this.#removals.set(key, { machine, path, data, id, base });
      else if (this.#vectors.has(key) && !this.#placers.get(key)?.includes(machine))
        this.#justArrived.set(key, { machine, path, data, id });
    }
    if (this.#isAway(machine)) this.#exemptUnsent(machine);
    for (const [path, data] of Object.entries(after)) {
      if (before[path] === data) continue;
      const key = keyOf(path, idOf(data));
      this.#removals.delete(key);
      this.#justArrived.delete(key);
      append(this.#placers, key, machine);
    }
  }

  onModeChanged(machine: Machine, data: string): void {
    append(this.#modeChangers, data, machine);
  }

  onKept(path: string): void {
    for (const removal of this.#removals.values())
      if (removal.path === path) removal.exemption ??= "kept";
  }

  /** Call it after the loss. */
  onForgetting(machine: Machine, loss: Loss): void {
    this.#away.set(machine, loss);
    this.#exemptUnsent(machine);
  }

  /** The machine loses its index after a fault that may have kept it from writing its journal. */
  onUncleanExit(machine: Machine): void {
    for (const [path, { kind, data }] of machine.files.walk()) {
      const id = idOf(kind === "link" ? `-> ${data}` : data);
      if (!isInJournal(machine, path.normalize(), id)) this.#unjournalled.add(keyOf(path, id));
    }
  }

  /** Call it when the machine has looked at its disk: what is removed as a whole while it is ignored is fetched again. */
  noteIgnored(machine: Machine): void {
    const { shelf } = machine.running!.index;
    if (shelf.seek("") === undefined) return;
    const paths = Object.keys(treeOf(machine)).map((path) => path.normalize());
    for (const removal of this.#removals.values()) {
      const { cause, within } = (removal.machine === machine && shelf.get(removal.path)) || {};
      const isPartial = paths.some(
        (path) =>
          parentOf(path) === within && (shelf.get(path) ?? machine.running!.index.base(path)),
      );
      if (cause === undefined || cause === "rollback" || isPartial || paths.includes(removal.path))
        continue;
      if (this.#machines.some((each) => knows(each, removal))) continue;
      removal.exemption ??= cause === "ignored" ? "ignored" : "not sent before joining";
    }
  }

  /** Returns how many removals were checked, and how many were exempt for each reason. */
  check(violations: Set<string>): Record<string, number> {
    const counts: Record<string, number> = { "not recorded": this.#justArrived.size };
    const writers = this.#machines.filter(({ mayWrite }) => mayWrite);
    for (const [key, removal] of this.#removals) {
      const verdict = removal.exemption ?? this.#exemptionOf(key, removal) ?? "checked";
      counts[verdict] = (counts[verdict] ?? 0) + 1;
      for (const machine of verdict === "checked" ? writers : []) {
        // a reported path is not in sync, and says so
        const isBack = Object.entries(treeOf(machine)).some(
          ([path, data]) =>
            data === removal.data &&
            path.normalize() === removal.path &&
            !isReported(machine, path),
        );
        if (isBack)
          violations.add(
            `3: ${machine.name} has a version of ${removal.path} that was replaced or deleted: ${removal.data.slice(0, 5)}`,
          );
      }
    }
    return counts;
  }

  #exemptUnsent(machine: Machine): void {
    const loss = this.#away.get(machine);
    for (const removal of this.#removals.values()) {
      if (removal.machine !== machine || this.#machines.some((each) => knows(each, removal)))
        continue;
      if (!showsOnDisk(removal, loss === "store")) removal.exemption ??= "not sent before joining";
    }
  }

  #exemptionOf(
    key: string,
    { machine, path, data, id, base: { vector } }: Removal,
  ): Exemption | undefined {
    // each of these is a version of its own, which the removal cannot cover unless its user had it
    if (this.#vectors.get(key)!.every((other) => covers(vector, other))) return undefined;
    if (this.#unjournalled.has(key)) return "not recorded";
    if (path.includes(`.conflict-${id.slice(0, 8)}`)) return "conflict copy";
    const placers = this.#placers.get(key) ?? [];
    const rivals = [
      ...(placers.length > 1 ? placers : []),
      ...(this.#modeChangers.get(data) ?? []),
    ];
    return rivals.some((other) => other !== machine) ? "concurrent" : undefined;
  }

  #isAway(machine: Machine): boolean {
    const { engine, index } = machine.running ?? {};
    const counters = machine.files
      .walk()
      .flatMap(([path]) => /^\.coterie\/id-\w+-(\d+)/.exec(path)?.slice(1) ?? []);
    const isBack =
      engine?.failure === undefined &&
      index?.meta?.isJoining === false &&
      counters.some((counter) => Number(counter) === index.meta!.counter);
    if (isBack) this.#away.delete(machine);
    return this.#away.has(machine);
  }
}

function isInJournal({ files }: Machine, path: string, id: string): boolean {
  const [, journal] = files.walk().find(([at]) => at.startsWith(".coterie/journal")) ?? [];
  const last = decodeLines(Buffer.from(journal?.data ?? "", "latin1"))
    .filter((line) => "base" in line)
    .findLast((line) => line.path === path)?.base;
  return bytesId(last?.content ?? absent) === id;
}

/** True if the journal still has the version, and a later file is at its path. */
function showsOnDisk({ machine, path, id, base }: Removal, mayBeMissing: boolean): boolean {
  const spellings = [...machine.files.walk()].filter(([at]) => at.normalize() === path);
  // Of two spellings, the one in NFC is the synchronized file.
  const [, inode] = spellings.find(([at]) => at === path) ?? spellings[0] ?? [];
  const isReplaced =
    inode === undefined
      ? mayBeMissing
      : inode.kind === "file" &&
        idOf(inode.data) !== id &&
        inode.mtimeMs >= (base.stat?.mtimeMs ?? 0);
  return isReplaced && path !== ignoreFile && isInJournal(machine, path, id);
}

/** True if the machine has an entry that supersedes the version. */
function knows({ running }: Machine, { path, id, base: { vector } }: Removal): boolean {
  const live = running === undefined ? [] : liveVersions(running.state, path);
  return (
    live.some((each) => covers(each.vector, vector)) &&
    !contendersOf(live).some(({ content }) => bytesId(content) === id)
  );
}

function isReported({ running }: Machine, path: string): boolean {
  return running!.engine
    .problems()
    .some(
      ([other, { kind }]) =>
        kind === "impossible" && `${path}/`.normalize().startsWith(`${other}/`.normalize()),
    );
}
