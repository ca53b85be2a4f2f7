/** After a bulk change, does the bookkeeping that the next `sync` would otherwise have to wait for. */
import { createYielder } from "../../../../core/concurrency.ts";
import { folderLimits } from "../limits.ts";
import { parentOf } from "../model/paths.ts";
import type { Gaps } from "./gaps.ts";
import type { AuditDeps, AuditedEngine } from "./parts.ts";

export class HeadStart {
  readonly #deps: AuditDeps;
  readonly #gaps: Gaps;
  readonly #directories = new Set<string>();
  #changes = 0;
  #running: Promise<unknown> | undefined;

  constructor(deps: AuditDeps, gaps: Gaps) {
    this.#deps = deps;
    this.#gaps = gaps;
    deps.index.onBase(({ path }) => {
      this.#changes++;
      this.#directories.add(parentOf(path));
    });
  }

  /** Call it after each pass of the engine. */
  onPass(): void {
    const engine = this.#deps.engine();
    if (engine === undefined || this.#running || this.#changes < folderLimits.batchPaths) return;
    const { phase, pending, downloads } = engine.progress;
    if (phase === "scanning" || pending + downloads > 0) return;
    this.#changes = 0;
    // The next audit repeats what fails here, and reports the error.
    this.#running = Promise.allSettled([this.#run(engine)]).then(() => {
      this.#running = undefined;
      if (this.#deps.engine() === engine) this.onPass();
    });
  }

  async #run(engine: AuditedEngine): Promise<void> {
    const { clock, index } = this.#deps;
    const breathe = createYielder(clock);
    await this.#gaps.update();
    for (const directory of Array.from(this.#directories)) {
      if (this.#deps.engine() !== engine) return;
      this.#directories.delete(directory);
      await index.stats.read(directory, engine.rules, breathe);
      await breathe();
    }
  }
}
