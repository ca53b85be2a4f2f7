/** Finds input files that this node has stored, and that its disk has damaged since. Their jobs would wait for ever. */
import QuickLRU from "quick-lru";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { ContentStore } from "../../../files/content-store.ts";
import { jobLimits, lostContentCodes } from "../limits.ts";
import type { Job } from "./job.ts";

/** Workers return jobs for other reasons too, and many jobs may have one large input. */
const checkValidMs = 3_600_000;

type Check = { readonly atMs: number; readonly isLost: Promise<boolean> };

type InputChecksDeps = {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly content: Pick<ContentStore, "holders" | "read" | "resolve">;
};

export class InputChecks {
  readonly #deps: InputChecksDeps;
  readonly #checks = new QuickLRU<string, Check>({ maxSize: jobLimits.jobsMax });

  constructor(deps: InputChecksDeps) {
    this.#deps = deps;
  }

  /** Resolves with the name of such an input, if the job has one. Never rejects. */
  async findLost({ spec }: Job, signal: AbortSignal): Promise<string | undefined> {
    for (const { cid, name } of spec.inputs) {
      const nowMs = this.#deps.clock.monotonicMs();
      const known = this.#checks.get(cid);
      const isValid = known !== undefined && nowMs - known.atMs < checkValidMs;
      const check = isValid ? known : { atMs: nowMs, isLost: this.#isLost(cid, signal) };
      this.#checks.set(cid, check);
      if (!(await check.isLost)) continue;
      this.#checks.delete(cid); // The next submission of the file repairs it.
      return name;
    }
    return undefined;
  }

  async #isLost(cid: string, signal: AbortSignal): Promise<boolean> {
    const { content } = this.#deps;
    try {
      // A share may only be waiting for one of its holders.
      if (content.resolve(cid).bytes === 0 || content.holders(cid).length > 0) return false;
      for await (const chunk of content.read(cid, signal)) void chunk;
      return false;
    } catch (error) {
      return lostContentCodes.includes(toCoterieError(error).code);
    }
  }
}
