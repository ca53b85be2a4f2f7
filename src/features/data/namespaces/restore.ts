/**
 * Imports an export of one copy into a namespace, without the keys that the namespace has changed. Logs and counters are restored as by
 * their own undo, so that they come back once if several holders do this.
 */
import { encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError, isErrorCode } from "../../../core/errors.ts";
import { counterKeyRef } from "../../../crdt/counter.ts";
import { logKeyRef } from "../../../crdt/log.ts";
import { restoreCounter } from "../erasures/types/counter.ts";
import { restoreLog } from "../erasures/types/log.ts";
import { DocumentTexts } from "../export/document-texts.ts";
import { exportLines, type Source } from "../export/exporter.ts";
import { type ExportEnd, type Item, itemLine, parseLine } from "../export/format.ts";
import { emptyReport } from "../export/import-report.ts";
import { Importer } from "../export/importer.ts";
import { selectionOf } from "../export/selection.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { feature as logs } from "../logs/index.ts";
import { type OpenNamespace, openNamespace } from "../../framework/namespace-resolver.ts";
import { missingPart, storedKey, takesAll } from "./missing-part.ts";

type Restore = {
  /** The names of the copy and of the namespace, with their ids. */
  readonly from: string;
  readonly to: string;
  /** The keys that are written even if the namespace has changed them. */
  readonly replace: ReadonlySet<string>;
  readonly signal: AbortSignal;
};

export type Restored = {
  written: number;
  unchanged: number;
  /** What was left out, by `differenceId`. */
  readonly differences: Map<string, Pick<Item, "type" | "key">>;
};

export const differenceId = (type: string, key: string): string => `${type} ${key}`;

/** Resolves once all is on disk. Throws the first error of an item, such as `STATE_QUOTA`, after it has tried the others. */
export async function restore(context: FeatureContext, request: Restore): Promise<Restored> {
  const { from, to, replace, signal } = request;
  const { clock } = context;
  const texts = new DocumentTexts(context, signal);
  const open = (ns: string, purpose: "read" | "write"): Source & OpenNamespace => {
    return {
      ...openNamespace(context, { ns }, purpose),
      readDocument: (key) => texts.read(ns, key),
    };
  };
  const [source, target] = [open(from, "read"), open(to, "write")];
  const selection = selectionOf({});
  const origin = { network: context.network.name, node: "", atMs: clock.wallMs() };
  const restored: Restored = { written: 0, unchanged: 0, differences: new Map() };
  const unmatched = new Set(replace);
  let end: ExportEnd | undefined;

  /** The export has a line for each item of a log. */
  let last: { readonly id: string; readonly isWritten: boolean } | undefined;

  async function restoreWhole({ type, key }: Item): Promise<void> {
    const id = differenceId(type, key);
    if (last?.id !== id) {
      const undo = { place: target, key, signal, dryRun: false, onProgress: () => {} };
      const entries = source.state.live(
        (type === "log" ? logKeyRef : counterKeyRef)(source.namespace, key),
      );
      last = {
        id,
        isWritten: await (type === "log"
          ? restoreLog(undo, entries)
          : restoreCounter(undo, [...entries])),
      };
    }
    restored[last.isWritten ? "written" : "unchanged"]++;
  }

  async function lineToImport(text: string): Promise<string> {
    const line = parseLine(text);
    if (line.kind === "end") end = JSON.parse(text) as ExportEnd;
    if (line.kind !== "item") return `${text}\n`;
    const { item } = line;
    unmatched.delete(item.key);
    const isReplaced = replace.has(item.key);
    const isWhole =
      item.type === "counter" ? !isReplaced && item.value !== 0n : item.type === "log";
    if (isWhole && (isReplaced || takesAll(target, item))) {
      await restoreWhole(item);
      return "";
    }
    if (isReplaced) return itemLine(to, item);
    const { missing, differs } = await missingPart(target, item);
    const { type, key } = item;
    if (differs) restored.differences.set(differenceId(type, storedKey(item)), { type, key });
    else if (missing === undefined) restored.unchanged++;
    return missing ? itemLine(to, missing) : "";
  }

  async function* chunks(): AsyncGenerator<Uint8Array, void> {
    for await (const page of exportLines({ origin, sources: [source], selection, clock })) {
      signal.throwIfAborted();
      let lines = "";
      for (const text of page.split("\n")) if (text !== "") lines += await lineToImport(text);
      yield encodeUtf8(lines);
    }
  }

  const report = emptyReport();
  const deps = { context, compactor: apiOf(context, logs), texts, signal };
  await new Importer(deps, selection, report).run(chunks());
  const unread = end?.leftOut.find(
    ({ failed, reason }) => failed || reason.includes("unknown type"),
  );
  const [error = unread && { code: "PARTIAL", message: unread.reason, hint: undefined }] =
    report.errors;
  if (error !== undefined) {
    const next = "run this again, which skips what is restored";
    throw new CoterieError(
      isErrorCode(error.code) ? error.code : "PARTIAL",
      `${from} was restored only in part: ${error.message}`,
      { hint: error.hint === undefined ? next : `${error.hint}; then ${next}` },
    );
  }
  const [absent] = unmatched;
  if (absent !== undefined) {
    throw new CoterieError("NOT_FOUND", `${from} has no key ${JSON.stringify(absent)}`, {
      hint: "run this without --replace to list the keys that differ",
    });
  }
  restored.written += report.written;
  restored.unchanged += report.unchanged;
  return restored;
}
