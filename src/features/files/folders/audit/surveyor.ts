/** Runs the surveys of a folder, and says what those with a deadline have checked. */
import { humanAgo } from "../../../../cli/format.ts";
import type { Snapshot } from "../../../../durability/data-set.ts";
import { folderLimits } from "../limits.ts";
import { surveyHistory } from "./history-survey.ts";
import type { LeftOut } from "./left-out.ts";
import type { AuditDeps } from "./parts.ts";
import { Rereading } from "./rereading.ts";
import { type Difference, survey } from "./survey.ts";

/** Empty if the survey has ruled out all hidden edits. */
export type Caveats = Pick<Snapshot, "note" | "uncovered">;
export type Survey = {
  readonly found: Map<string, Difference>;
  /** The files in history that may have a late write. */
  readonly late: readonly string[];
  readonly caveats: Caveats;
};

/** The times are in Unix ms, so that they include sleep. */
type FullSurvey = { readonly beganAt: number; readonly endedAt: number };

export class Surveyor {
  readonly #deps: AuditDeps;
  /** The last survey that ruled out all hidden edits, unless a later one has found any. */
  #full: FullSurvey | undefined;

  constructor(deps: AuditDeps) {
    this.#deps = deps;
  }

  /** It rereads no file after `endMs`, which is monotonic. */
  async run(signal: AbortSignal, endMs: number | undefined, leftOut?: LeftOut): Promise<Survey> {
    const { clock } = this.#deps;
    const beganAt = clock.wallMs();
    const recent = this.#recent();
    const tookMs = recent === undefined ? -Infinity : recent.endedAt - recent.beganAt;
    const haste =
      endMs === undefined
        ? undefined
        : { endMs, skipsSettled: tookMs > endMs - clock.monotonicMs() };
    const rereading = new Rereading(this.#deps, haste, signal);
    const changed = await surveyHistory(this.#deps, rereading);
    const found = await survey(this.#deps, rereading, signal, leftOut);
    const late = [...changed, ...rereading.suspects.flatMap(({ file }) => file ?? [])];
    if (rereading.suspects.length > 0) this.#full = undefined;
    else if (rereading.isComplete) this.#full = { beganAt, endedAt: clock.wallMs() };
    if (rereading.isComplete) return { found, late, caveats: {} };
    const uncovered = "writes through memory mappings (touch such files)";
    return { found, late, caveats: haste === undefined ? { uncovered } : { note: this.#note() } };
  }

  #recent(): FullSurvey | undefined {
    const ageMs = this.#deps.clock.wallMs() - (this.#full?.endedAt ?? -Infinity);
    return ageMs >= 0 && ageMs < folderLimits.recentSurveyMs ? this.#full : undefined;
  }

  #note(): string {
    const recent = this.#recent();
    return recent === undefined
      ? "checked by file sizes and times, without reading every file"
      : `checked by file sizes and times, and by contents ${humanAgo(recent.beganAt, this.#deps.clock.wallMs())}`;
  }
}
