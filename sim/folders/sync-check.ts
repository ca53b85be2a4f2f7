/**
 * Runs `sync` on machines, and judges each success by the disks alone: every token that the machine had at the call, and that no user has
 * overwritten or deleted, must be in another machine's directory even after the worst power cut.
 */
import { ownDirectory } from "../../src/features/files/folders/model/paths.ts";
import { type Ledger, tokensOf } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { treeOf } from "./user.ts";

/** All that the workload's ignore files can exclude. */
const ignorable = /(?:^|\/)(?:x|d|[^/]*\.md)(?:\/|$)/i;

export class SyncCheck {
  successes = 0;
  readonly #ledger: Ledger;
  readonly #survivorsOf: (machine: Machine) => Iterable<[path: string, data: string]>;

  /** `survivorsOf` lists the files that the other machines would have. */
  constructor(ledger: Ledger, survivorsOf: (machine: Machine) => Iterable<[string, string]>) {
    this.#ledger = ledger;
    this.#survivorsOf = survivorsOf;
  }

  /** Resolves with the tokens that a success covers. It never resolves if the machine crashes. */
  async run(machine: Machine, ignores: boolean): Promise<Set<string> | undefined> {
    const files = Object.entries(treeOf(machine)).filter(
      ([path]) => !ignores || !ignorable.test(path),
    );
    const had = new Set(files.flatMap(([, data]) => tokensOf(data)));
    if ((await machine.sync()).outcome !== "synced") return undefined;
    this.successes++;
    if (ignores) {
      // a user may have moved it out of the folder's reach meanwhile
      for (const [path, data] of Object.entries(treeOf(machine)))
        if (ignorable.test(path)) for (const token of tokensOf(data)) had.delete(token);
    }
    this.check(machine, had);
    return had;
  }

  check(machine: Machine, had: ReadonlySet<string>): void {
    const files = [...this.#survivorsOf(machine)].filter(
      ([path]) => !path.startsWith(`${ownDirectory}/`),
    );
    const kept = new Set(files.flatMap(([, data]) => tokensOf(data)));
    for (const token of had)
      if (!kept.has(token) && this.#ledger.isWanted(token))
        this.#ledger.violations.add(`sync: only ${machine.name} has ${token} after a success`);
  }
}
