/** Programs that map a file, and write its first page again and again, even after it is replaced. */
import { ignoreFile } from "../../src/features/files/folders/model/paths.ts";
import type { Prng } from "../engine/prng.ts";
import type { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { SimInode } from "./sim-files.ts";
import { entriesOf, pathOfOpen } from "./user.ts";

export class MappedWrites {
  readonly #prng: Prng;
  readonly #ledger: Ledger;
  readonly #mapped = new Map<Machine, SimInode>();
  readonly #isActive: boolean;

  /** With a random stream of its own, it leaves the workloads of runs without mappings alone. */
  constructor(prng: Prng, ledger: Ledger) {
    this.#prng = prng;
    this.#ledger = ledger;
    this.#isActive = prng.chance(0.25);
  }

  /** Chooses when the programs write, and on which machines. */
  plan(machines: readonly Machine[], activeMs: number): [atMs: number, machine: Machine][] {
    const prng = this.#prng;
    const length = this.#isActive ? 6 + prng.below(14) : 0;
    return Array.from({ length }, () => [prng.between(0, activeMs), prng.pick(machines)]);
  }

  /** Returns what was done, if anything. */
  write(machine: Machine): string | undefined {
    const ledger = this.#ledger;
    const target = this.#isActive ? this.#choose(machine) : undefined;
    if (target === undefined) return undefined;
    const [path, inode] = target;
    this.#mapped.set(machine, inode);
    const line = ledger.newLine();
    const data = line + inode.data.slice(line.length);
    ledger.record(machine, () => {
      ledger.giveUp(inode.data.slice(0, line.length));
      ledger.written(data);
      machine.files.writeMapped(inode, data);
    });
    return `write ${line.trim()} to the mapped ${path}`;
  }

  #choose(machine: Machine): [string, SimInode] | undefined {
    const mapped = this.#mapped.get(machine);
    const at = pathOfOpen(machine, mapped);
    if (mapped !== undefined && at !== undefined && this.#prng.chance(0.8)) return [at, mapped];
    const files = [...entriesOf(machine)].filter(
      ([path, { kind, data }]) => kind === "file" && data !== "" && path !== ignoreFile,
    );
    return files.length === 0 ? undefined : this.#prng.pick(files);
  }
}
