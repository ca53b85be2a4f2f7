/** Writes the items of an import in groups, each of one namespace. A group is on disk before the next is read. */
import QuickLRU from "quick-lru";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { parsePrivateName } from "../../../core/ids.ts";
import { type BulkWrite, logAppendAll } from "../../../crdt/log-bulk.ts";
import { quote } from "../../../host/platform/shell.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import type { DeferredWrite, Write } from "../../../state/write.ts";
import { retryWhileOverloaded } from "../import-steps.ts";
import type { LogCompactor } from "../logs/compactor.ts";
import {
  hasName,
  type OpenNamespace,
  openNamespace,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import type { DocumentTexts } from "./document-texts.ts";
import type { Item } from "./format.ts";
import { addFailure, type ImportReport } from "./import-report.ts";
import { type IsNewer, itemWrites } from "./item-writes.ts";
import { KnownItems } from "./known-items.ts";
import { exportLimits } from "./limits.ts";

export type ItemWriterDeps = {
  readonly context: ResolverContext;
  readonly texts: DocumentTexts;
  readonly compactor: LogCompactor;
  readonly signal: AbortSignal;
};

type Outcome = "written" | "unchanged" | CoterieError;

/** A line, and what has become of it. */
type Task = {
  readonly line: number;
  readonly item: Item;
  /** Unknown until its writes are on disk. */
  outcome?: Outcome;
};

export class ItemWriter {
  readonly #deps: ItemWriterDeps;
  readonly #report: ImportReport;
  readonly #logs = new QuickLRU<string, KnownItems>({ maxSize: exportLimits.logsRemembered });
  /** Namespaces that refused a write, as at the quota. They get no more, which would leave a gap in a log. */
  readonly #stopped = new Map<string, CoterieError>();
  readonly #documents = new Set<string>();
  #isNewer: IsNewer = () => false;
  #namespace = "";
  #tasks: Task[] = [];
  #bytes = 0;

  constructor(deps: ItemWriterDeps, report: ImportReport) {
    this.#deps = deps;
    this.#report = report;
  }

  /** False if the group must be flushed first. */
  fits(namespace: string, { type, key }: Item): boolean {
    return (
      namespace === this.#namespace &&
      this.#tasks.length < exportLimits.groupLines &&
      this.#bytes < exportLimits.groupBytes &&
      this.#documents.size < exportLimits.groupDocuments &&
      !(type === "doc" && this.#documents.has(key))
    );
  }

  add(line: number, bytes: number, namespace: string, item: Item): void {
    this.#namespace = namespace;
    this.#tasks.push({ line, item });
    this.#bytes += bytes;
    if (item.type === "doc") this.#documents.add(item.key);
  }

  /** Before each export, since its logs may have the same items as the last. */
  begin(exportedMs: number): void {
    this.#isNewer = (stamp) => timestampMs(stamp) > exportedMs;
    this.#logs.clear();
  }

  /** Never rejects: failures go to the report. */
  async flush(): Promise<void> {
    const tasks = this.#tasks.splice(0);
    this.#bytes = 0;
    this.#documents.clear();
    if (tasks.length === 0) return;
    const failure = this.#stopped.get(this.#namespace) ?? (await this.#writeGroup(tasks));
    for (const { line, outcome = failure } of tasks) {
      if (typeof outcome === "string") this.#report[outcome]++;
      else addFailure(this.#report, line, outcome);
    }
  }

  /** Resolves with the error of the tasks that have no outcome. */
  async #writeGroup(tasks: readonly Task[]): Promise<CoterieError | undefined> {
    let open: OpenNamespace | undefined;
    try {
      open = openForImport(this.#deps.context, this.#namespace);
      await this.#writeKeys(open, tasks);
      await Promise.all(tasks.flatMap((task) => this.#writeDocument(task) ?? []));
      return undefined;
    } catch (thrown) {
      const error = toCoterieError(thrown);
      if (open !== undefined) this.#stopped.set(this.#namespace, error);
      return error;
    }
  }

  async #writeKeys(open: OpenNamespace, tasks: readonly Task[]): Promise<void> {
    const pending = new Map<Write, () => void>();
    const logs = new Map<string, LogTask[]>();
    const breathe = createYielder(open.clock);
    for (const task of tasks) {
      await breathe(); // Most items read their key.
      const { item } = task;
      if (item.type === "log") {
        logs.getOrInsert(item.key, []).push(task as LogTask);
      } else if (item.type !== "doc") track(pending, [task], itemWrites(open, item, this.#isNewer));
    }
    const appended = new Map<string, BulkWrite[]>();
    for (const [key, lines] of logs) {
      const missing = await this.#missingItems(open, key, lines);
      const bulk = logAppendAll(
        key,
        missing.map(({ item }) => item.value),
      );
      for (const { write, items } of bulk) track(pending, missing.splice(0, items), [write]);
      appended.set(key, bulk);
    }
    await this.#commit(open, pending);
    for (const [key, bulk] of appended) this.#deps.compactor.countAppend(open, key, bulk);
  }

  async #missingItems(open: OpenNamespace, key: string, tasks: LogTask[]): Promise<LogTask[]> {
    const id = `${open.shownAs} ${key}`;
    const known = this.#logs.get(id) ?? (await KnownItems.read(open, key));
    this.#logs.set(id, known);
    for (const task of tasks) if (known.match(task.item.value)) task.outcome = "unchanged";
    return tasks.filter(({ outcome }) => outcome === undefined);
  }

  async #commit(
    { node, namespace, clock }: OpenNamespace,
    pending: Map<Write, () => void>,
  ): Promise<void> {
    const { signal } = this.#deps;
    const onWritten = (write: Write): void => {
      pending.get(write)?.();
      pending.delete(write);
    };
    const writeRest = () => node.write(namespace, [...pending.keys()], signal, { onWritten });
    if (pending.size > 0) await retryWhileOverloaded(clock, writeRest, signal);
  }

  #writeDocument(task: Task): Promise<unknown> | undefined {
    const { item } = task;
    if (item.type !== "doc") return undefined;
    return this.#deps.texts.write(this.#namespace, item, this.#isNewer).then(
      (isWritten) => (task.outcome = isWritten ? "written" : "unchanged"),
      (error: unknown) => (task.outcome = toCoterieError(error)),
    );
  }
}

type LogTask = Task & { readonly item: Extract<Item, { type: "log" }> };

/**
 * Adds the writes of tasks, each with what to call once it is on disk. One that refuses, such as for a record that would grow too
 * large, fails only its own line instead of the request.
 */
function track(
  pending: Map<Write, () => void>,
  tasks: readonly Task[],
  writes: readonly DeferredWrite[],
): void {
  let outcome: Outcome = "unchanged";
  let left = writes.length;
  const onWritten = (): void => {
    if (--left === 0) for (const task of tasks) task.outcome = outcome;
  };
  for (const write of writes) {
    const make: DeferredWrite["make"] = (live, at, earlier) => {
      try {
        const entry = write.make(live, at, earlier);
        if (entry !== undefined) outcome = "written";
        return entry;
      } catch (error) {
        if (!(error instanceof CoterieError) || error.code.startsWith("STORE_")) throw error;
        outcome = error;
        return undefined;
      }
    };
    pending.set({ ...write, make }, onWritten);
  }
}

/** It never creates a private namespace: who may read one is the user's decision. */
function openForImport(context: ResolverContext, ns: string): OpenNamespace {
  const name = parsePrivateName(ns);
  if (name && !context.node.scopes.policies.all().some((policy) => hasName(policy, name))) {
    throw new CoterieError("BAD_NAMESPACE", `there is no private namespace ${ns} here`, {
      hint: `run: coterie namespace create ${quote(`@${name.name}`)}; then import the file again`,
    });
  }
  return openNamespace(context, { ns }, "restore");
}
