/** Words a verdict for the page, with the public keys on which the nodes disagree. */
import { differenceLines, equalKeysLine } from "../../judge/evidence/differences.ts";
import { publicState } from "../../judge/verdict/compare.ts";
import { remarkLines, type Verdict, verdictLines } from "../../judge/verdict/verdict.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { answerMsMax } from "./limits.ts";
import type { TestnetView } from "./messages.ts";

/** A search reads all keys, so the next one waits this many times as long as the last one took. */
const pauseFactor = 5;

export class VerdictExplainer {
  #last: { readonly digests: string; readonly lines: readonly string[] } | undefined;
  #dueAtMs = 0;

  /** Folders are not searched, because that would scan them, and so change what the page is watching. */
  async explain(
    verdict: Verdict,
    live: readonly LiveNode[],
  ): Promise<Pick<TestnetView, "comparison" | "onlyMetadataDiffers">> {
    const { differences = [], others = [] } = Object.groupBy(verdict.differences, ({ data }) =>
      data === publicState ? "differences" : "others",
    );
    const lines =
      differences.length > 0 ? await this.#search({ ...verdict, differences }, live) : undefined;
    if (lines === undefined)
      return { comparison: verdictLines(verdict), onlyMetadataDiffers: false };
    return {
      comparison: [...lines, ...remarkLines(others)],
      onlyMetadataDiffers: others.length === 0 && lines.includes(equalKeysLine),
    };
  }

  /** Undefined if a search is not due, or takes too long. */
  async #search(
    verdict: Verdict,
    live: readonly LiveNode[],
  ): Promise<readonly string[] | undefined> {
    const digests = verdict.answers.map(({ index, digest }) => `${index} ${digest}`).join();
    if (digests === this.#last?.digests) return this.#last.lines;
    const startedMs = performance.now();
    if (startedMs < this.#dueAtMs) return undefined;
    const signal = AbortSignal.timeout(answerMsMax);
    const lines = await differenceLines(live, verdict, signal).catch(() => undefined);
    this.#dueAtMs = performance.now() + pauseFactor * (performance.now() - startedMs);
    this.#last = lines && { digests, lines };
    return lines;
  }
}
