/**
 * A protection is something that this node's user relies on and that another member can end, such as a folder. Its end usually erases
 * every trace of it, and may arrive before the features have started. So `notices.json` lists the protections while they last. One that
 * another member has ended stays there as a notice, until it resumes or is dismissed.
 */
import { type Static, Type } from "typebox";
import { Alarm } from "../../../core/alarm.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { normalizeName } from "../../../core/names.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { readJsonFile, writeJsonFile } from "../../framework/json-file.ts";
import type { Problem } from "../../framework/problem.ts";

const Protection = Type.Object({
  /** Identifies it within its kind. */
  key: Type.String(),
  name: Type.String(),
  /** Of its namespace or content. */
  id: Type.String(),
});
export type Protection = Static<typeof Protection>;

const Row = Type.Object({
  kind: Type.String(),
  ...Protection.properties,
  notice: Type.Optional(Type.String()),
});
type Row = Static<typeof Row>;

const NoticesFile = Type.Object({ version: Type.Literal(1), protections: Type.Array(Row) });

export type Notice = { readonly name: string; readonly message: string };

/** `dismissed` has the first of them, and `more` counts the others. `work` counts those that give up erased work. */
type Dismissed = { dismissed: Notice[]; more: number; work: number };

/** Only those with a dismissal count. `isWork` is set if one keeps erased work from expiring. */
export type Dismissible = Pick<Problem, "message" | "dismissal"> & { readonly isWork?: true };

type Reporter = () => Iterable<Dismissible> | AsyncIterable<Dismissible>;

export type ProtectionSource = {
  readonly kind: string;
  /** `before` has the keys that were active until now. */
  active(before: ReadonlySet<string>): Protection[];
  /** Returns the notice for one that is no longer active, unless this node has ended it. */
  explainEnd(protection: Protection): string | undefined;
  /** Returns a function that unsubscribes. */
  subscribe?(onChange: (delayMs?: number) => void): () => void;
};

/** Changes come in bursts. */
const saveDelayMs = 500;
const listedMax = 10_000;
const retryMs = 30_000;

export class Notices {
  readonly #context: FeatureContext;
  readonly #alarm: Alarm;
  readonly #writes = new Semaphore(1);
  readonly #sources: ProtectionSource[] = [];
  readonly #stops: (() => void)[] = [];
  readonly #reporters: Reporter[] = [];
  #rows: Row[] = [];
  #savedRows = "[]";
  #isOutdated = false;

  constructor(context: FeatureContext) {
    this.#context = context;
    this.#alarm = new Alarm(context.clock, () => void this.#saveOrRetry());
  }

  /** Never rejects. */
  async start(): Promise<void> {
    try {
      const file = await readJsonFile(this.#context.paths.notices, NoticesFile, { secret: false });
      this.#rows = file?.protections ?? [];
      this.#savedRows = JSON.stringify(this.#rows);
    } catch (error) {
      const name = "notices.json";
      const notice = `${name} was unreadable, so earlier notices may be missing: ${toCoterieError(error).message}`;
      this.#rows = [{ kind: "file", key: name, name, id: "", notice }];
    }
  }

  stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    this.#alarm.stop();
    return this.#saveOrRetry();
  }

  watch(source: ProtectionSource): void {
    this.#sources.push(source);
    if (source.subscribe) this.#stops.push(source.subscribe((delayMs) => this.onChange(delayMs)));
    this.#compare(source);
    this.onChange();
  }

  /** @internal Lets `dismiss` end these, besides the problems of the features. */
  include(list: Reporter): void {
    this.#reporters.push(list);
  }

  /** Call this when a protection may have begun or ended. */
  onChange(delayMs = saveDelayMs): void {
    this.#isOutdated = true;
    this.#alarm.after(delayMs);
  }

  list(): Notice[] {
    return noticesIn(this.#currentRows());
  }

  /** Without a name, it dismisses all. `only` limits it to these messages. */
  async dismiss(
    name: string | undefined,
    dryRun = false,
    only?: ReadonlySet<string>,
  ): Promise<Dismissed> {
    const isNamed = (each: { readonly name: string }): boolean =>
      name === undefined || plainName(each.name) === plainName(name);
    const isDismissed = (row: Row): boolean =>
      row.notice !== undefined && isNamed(row) && only?.has(row.notice) !== false;
    const rows = this.#currentRows();
    const result = { dismissed: noticesIn(rows.filter(isDismissed)), more: 0, work: 0 };
    if (!dryRun) {
      this.#rows = rows.filter((row) => !isDismissed(row));
      await this.save();
    }
    const ofFeatures = (): Problem[] =>
      [...this.#context.daemon.features().values()].flatMap((each) => each.problems?.() ?? []);
    const reporters: Reporter[] = [ofFeatures, ...this.#reporters];
    for (const list of reporters) {
      for await (const { dismissal, isWork, message } of list()) {
        if (dismissal === undefined || !isNamed(dismissal) || only?.has(message) === false)
          continue;
        if (!dryRun) await dismissal.end();
        if (isWork) result.work++;
        if (result.dismissed.length >= listedMax) result.more++;
        else result.dismissed.push({ name: dismissal.name, message });
      }
    }
    return result;
  }

  /** Resolves when the protections and notices are on disk. */
  save(): Promise<void> {
    return this.#writes.run(async () => {
      const protections = this.#currentRows();
      const text = JSON.stringify(protections);
      if (text === this.#savedRows) return;
      await writeJsonFile(this.#context.paths.notices, { version: 1, protections });
      this.#savedRows = text;
    });
  }

  #saveOrRetry(): Promise<void> {
    return this.save().catch((error: unknown) => {
      this.#context.log.warn("could not save the notices", {
        reason: toCoterieError(error).message,
      });
      this.#alarm.after(retryMs);
    });
  }

  #currentRows(): Row[] {
    if (this.#isOutdated) for (const source of this.#sources) this.#compare(source);
    this.#isOutdated = false;
    return this.#rows;
  }

  #compare(source: ProtectionSource): void {
    const { kind } = source;
    const known = this.#rows.filter((row) => row.kind === kind);
    const before = new Set(known.flatMap(({ key, notice }) => (notice === undefined ? key : [])));
    const rows = new Map<string, Row>(
      source.active(before).map((each) => [each.key, { kind, ...each }]),
    );
    for (const row of known) {
      if (rows.has(row.key)) continue;
      const notice = row.notice ?? source.explainEnd(row);
      if (notice !== undefined) rows.set(row.key, { ...row, notice });
    }
    this.#rows = [...this.#rows.filter((row) => row.kind !== kind), ...rows.values()];
  }
}

const plainName = (name: string): string => normalizeName(name).replace(/^@/, "");

function noticesIn(rows: readonly Row[]): Notice[] {
  return rows.flatMap(({ name, notice }) =>
    notice === undefined ? [] : { name, message: notice },
  );
}
