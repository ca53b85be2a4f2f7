/** Random things that users do, on few paths, so that they collide. */
import { errnoOf } from "../../src/host/files.ts";
import { twinReason } from "../../src/features/files/folders/engine/scanner.ts";
import { ignoreFile } from "../../src/features/files/folders/model/paths.ts";
import type { Prng } from "../engine/prng.ts";
import { type Ledger, textLines } from "./ledger.ts";
import { chunkBytes, type Machine } from "./machine.ts";
import type { SimInode } from "./sim-files.ts";
import {
  entriesOf,
  makeDirectories,
  move,
  pathOfOpen,
  remove,
  save,
  writeOpenFile,
} from "./user.ts";

/** `d` and `e` are files or directories, and two names differ only in case or Unicode form. */
const paths = ["a.md", "b.md", "x", "X", "d", "d/a.md", "d/y", "d/e", "d/e/z", "e\u0301", "\u00e9"];

export class Workload {
  /** Whether the ignore file is edited too. */
  ignores = false;
  readonly #prng: Prng;
  readonly #ledger: Ledger;
  readonly #open = new Map<Machine, readonly [string, SimInode]>();

  constructor(prng: Prng, ledger: Ledger) {
    this.#prng = prng;
    this.#ledger = ledger;
  }

  /** `near` is a path that the engine is working on. Returns what was done. */
  act(machine: Machine, near?: string): string {
    const prng = this.#prng;
    const existing = Array.from(entriesOf(machine), ([path]) => path).filter(
      (path) => path !== ignoreFile,
    );
    const path = near ?? prng.pick(existing.length > 0 && prng.chance(0.6) ? existing : paths);
    let done = "nothing";
    this.#ledger.record(machine, () => {
      try {
        done = this.#actOn(machine, path);
      } catch (error) {
        if (errnoOf(error) === undefined) throw error; // such as a file where a directory is needed
      }
    });
    return `${done} ${path}`;
  }

  /** Deletes one path, if there is any. Returns which. */
  remove(machine: Machine): string {
    const existing = Array.from(entriesOf(machine), ([path]) => path).filter(
      (path) => path !== ignoreFile,
    );
    if (existing.length === 0) return "nothing";
    const path = this.#prng.pick(existing);
    this.#ledger.record(machine, () => remove(machine, path));
    return `remove ${path}`;
  }

  /** A path waits for this while a second spelling of its name hides it. */
  renameHidingTwins(machine: Machine): void {
    const names = Array.from(entriesOf(machine), ([path]) => path).toSorted();
    for (const [path, { kind, reason }] of machine.running!.engine.problems()) {
      if (kind !== "error" || reason !== twinReason || path.includes("/")) continue;
      // Without a name in NFC, the first spelling hides the others.
      const hiding = names.includes(path) ? path : names.find((name) => name.normalize() === path);
      if (hiding === undefined) continue;
      let to = `twin of ${machine.name}`;
      while (machine.files.find(to) !== undefined) to += " again";
      this.#ledger.record(machine, () => move(machine, hiding, to));
    }
  }

  #actOn(machine: Machine, path: string): string {
    const [prng, { files }] = [this.#prng, machine];
    const inode = files.find(path);
    const roll = prng.below(20);
    if (this.ignores && prng.chance(0.08)) {
      const rule = prng.pick(["", "x\n", "d/\n", "d/\n", "*.md\n"]);
      save(machine, ignoreFile, rule);
      return `ignore "${rule.trim()}", not`;
    }
    if (roll === 1) return this.#writeLate(machine, path, inode);
    if (inode === undefined) {
      if (roll === 2) makeDirectories(machine, path);
      else if (roll === 3) files.symlink(linkTarget(machine, path), path);
      else return this.#save(machine, path, undefined);
      files.flushDirectories();
      return roll === 2 ? "mkdir" : "link";
    }
    if (roll < 6 || (inode.kind !== "file" && roll < 10)) {
      remove(machine, path);
      return "remove";
    }
    if (roll < 9 || inode.kind !== "file") {
      const to = prng.pick(paths);
      const isFree = [undefined, inode].includes(files.find(to));
      if (
        !isFree ||
        (`${to}/`.toLowerCase().startsWith(`${path}/`.toLowerCase()) && inode.kind === "directory")
      )
        return "nothing";
      move(machine, path, to);
      return `move to ${to}:`;
    }
    if (roll > 9) return this.#save(machine, path, inode.data);
    files.chmod(path, inode.mode ^ 0o111);
    this.#ledger.removals.onModeChanged(machine, inode.data);
    return "chmod";
  }

  #save(machine: Machine, path: string, before: string | undefined): string {
    const how = this.#prng.pick(["in place", "by rename"]);
    makeDirectories(machine, path.slice(0, Math.max(0, path.lastIndexOf("/"))));
    machine.files.list(path.slice(0, Math.max(0, path.lastIndexOf("/")))); // throws before a token is made
    const data = this.#edit(path, before);
    save(machine, path, data, how);
    return `save ${data.match(/t\d+/g)!.slice(0, textLines).join()} ${how}`;
  }

  #edit(path: string, before: string | undefined): string {
    const [prng, ledger] = [this.#prng, this.#ledger];
    if (!path.endsWith(".md")) {
      return ledger.newLine().repeat(prng.pick([1, 1, 1, chunkBytes / 2, 2 * chunkBytes]));
    }
    const lines = before?.split(/(?<=\n)/) ?? [];
    if (lines.length !== textLines)
      return Array.from({ length: textLines }, () => ledger.newLine()).join("");
    return lines.with(prng.below(textLines), ledger.newLine()).join("");
  }

  /** A program opens a file, and writes to it later, even if it has been replaced meanwhile. */
  #writeLate(machine: Machine, path: string, inode: SimInode | undefined): string {
    const [openedAs, opened] = this.#open.get(machine) ?? [];
    this.#open.delete(machine);
    if (inode?.kind === "file") this.#open.set(machine, [path, inode]);
    const now = pathOfOpen(machine, opened);
    if (now === undefined) return "open";
    const data = this.#edit(openedAs!, opened!.data);
    this.#ledger.giveUp(opened!.data);
    this.#ledger.written(data);
    writeOpenFile(machine, opened!, data, now);
    return `write ${data.slice(0, 5)} to the open ${now}, open`;
  }
}

/** The ledger tells versions apart by content, so a link must differ from the one at its other spelling. */
function linkTarget({ files }: Machine, path: string): string {
  const twins = ["NFC", "NFD"].map((form) => files.find(path.normalize(form)));
  return twins.some((twin) => twin?.data === "a.md") ? "b.md" : "a.md";
}
