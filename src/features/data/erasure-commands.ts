/** `history` and `undo` of records, counters, sets, logs, documents and multi-value keys. */
import { authorNames } from "../../cli/author-names.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { humanCount } from "../../cli/format.ts";
import { listPages, printListing } from "../../cli/listing.ts";
import { namespaceOption, type NamespaceOptions, prefixOption } from "../../cli/options.ts";
import { ProgressLine } from "../../cli/output.ts";
import { type Column, timeColumn } from "../../cli/table.ts";
import {
  checkUndoChoice,
  undoneText,
  type UndoOptions,
  withUndoOptions,
} from "../../cli/undo-options.ts";
import { settledWithin } from "../../core/concurrency.ts";
import { CoterieError, exitCodes } from "../../core/errors.ts";
import { systemClock } from "../../host/system.ts";
import type { ErasableType, ErasureView, Restored } from "./erasure-schema.ts";

type Words = {
  readonly noun: string;
  readonly erasers: string;
  readonly undo: string;
  readonly key: string;
};

const words: Readonly<Record<Exclude<ErasableType, "multi">, Words>> = {
  record: {
    noun: "record",
    erasers: "deletions and later writes",
    undo: "Sets the erased fields again. Other fields stay, and so do those that were written after the erasure.",
    key: "task/1",
  },
  counter: {
    noun: "counter",
    erasers: "deletions, and imports on this node,",
    undo: "Adds the erased count again, so what was counted since stays. A count that is back already is not added twice.",
    key: "visits",
  },
  set: {
    noun: "set",
    erasers: "removals",
    undo: "Adds the removed elements again.",
    key: "fruits",
  },
  log: {
    noun: "log",
    erasers: "deletions",
    undo: "Puts the erased items back in their places, with their authors and times. An item that is back already is not added twice.",
    key: "diary",
  },
  doc: {
    noun: "document",
    erasers: "deletions, and imports on this node,",
    undo: "Gives the document its erased text again, and keeps later edits of that text. It refuses if the document has another text by now.",
    key: "notes",
  },
};

export function erasureCommands(parent: Command, type: keyof typeof words): void {
  const { noun, erasers, undo: effect, key } = words[type];
  parent
    .command("history")
    .summary(`list what was erased from a ${noun}`)
    .description(
      `Lists what ${erasers} have erased, the latest first. Without a key, it lists that for every ${noun}. Each node keeps what it had for 7 days (setting state.historyDays).`,
    )
    .argument("[key]", `name of the ${noun}`)
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .examples(`coterie ${type} history ${key}`)
    .run((call, name: string | undefined, options: HistoryOptions) =>
      listErasures(call, type, name, options),
    );
  const undo = parent
    .command("undo")
    .summary(`bring back what was last erased from a ${noun}`)
    .description(
      `${effect} An undo is a new write, so it reaches every member. Exits with 5 if it has left something out.`,
    )
    .argument("[key]", `name of the ${noun}`);
  withUndoOptions(undo)
    .examples(
      `coterie ${type} undo ${key}`,
      `coterie ${type} undo --prefix "" --since 10m --dry-run`,
    )
    .run((call, name: string | undefined, options: UndoOptions) =>
      undoErasures(call, type, name, options),
    );
}

type HistoryOptions = NamespaceOptions & { readonly prefix?: string };

export async function listErasures(
  call: CommandContext,
  type: ErasableType,
  key: string | undefined,
  { namespace: ns, prefix }: HistoryOptions,
): Promise<void> {
  if (key !== undefined && prefix !== undefined)
    throw new CoterieError("USAGE", "give either a key or --prefix");
  const keys = key === undefined ? { prefix: prefix ?? "" } : { key };
  const pages = listPages({}, ({ after }) =>
    call.client.request("GET /v1/erasures/{ns}", {
      ns,
      query: { type, ...keys, ...(after && { after }) },
    }),
  );
  const nameOf = await authorNames(call);
  const columns: Column<ErasureView>[] = [
    { title: "KEY", plain: (each) => each.key, widthMax: 32 },
    { title: "STAMP", plain: ({ stamp }) => stamp },
    timeColumn("ERASED", ({ erasedAt }) => erasedAt),
    {
      title: "BY",
      plain: ({ author }) => author ?? "-",
      human: ({ author }) => (author === null ? "unknown" : nameOf(author)),
    },
    {
      title: "CONTENT",
      plain: ({ content }) => content,
      human: ({ content, unseen }) => (unseen ? `(unseen) ${content}` : content),
      widthMax: 60,
    },
  ];
  if (call.out.json) return printListing(call, pages, (each) => each.key);
  const rows: ErasureView[] = [];
  for await (const { items } of pages) for (const item of items) rows.push(item);
  if (rows.length === 0) call.out.noteOnTerminal("this node's history has nothing that was erased");
  else await call.out.printTable(columns, rows);
}

export async function undoErasures(
  call: CommandContext,
  type: ErasableType,
  key: string | undefined,
  options: UndoOptions,
): Promise<number> {
  checkUndoChoice(type === "multi" ? "kv undo --multi" : `${type} undo`, key, options);
  const { namespace: ns, prefix, since, to, dryRun = false, replace } = options;
  const query = {
    type,
    dryRun,
    ...(replace && { replace }),
    ...(key === undefined ? { prefix: prefix! } : { key }),
    ...(since !== undefined && { since }),
    ...(to !== undefined && { to }),
  };
  let [count, isPartial] = [0, false];
  const pages = listPages({}, async ({ after }) => {
    const input = { ns, query: { ...query, ...(after && { after }) } };
    const page = await withProgress(
      call,
      ns,
      call.client.request("POST /v1/erasures/{ns}/undo", input),
    );
    count += page.items.length;
    isPartial ||= page.items.some(({ left }) => left !== undefined);
    return page;
  });
  await printListing(call, pages, (item) => restoredText(item, dryRun));
  if (count === 0)
    call.out.noteUnlessJson("this node's history has nothing that was erased since then");
  return isPartial ? exitCodes.partial : exitCodes.ok;
}

const progressMs = 500;

async function withProgress<Page>(
  { client, io }: CommandContext,
  ns: string,
  page: Promise<Page>,
): Promise<Page> {
  using line = new ProgressLine(io.stderr);
  while (io.stderr.isTTY && !(await settledWithin(systemClock, progressMs, page))) {
    // The undo's own request reports what is wrong with the daemon.
    const answer = await client
      .request("GET /v1/erasures/{ns}/progress", { ns })
      .catch(() => undefined);
    const { done = 0, count = 0 } = answer?.items[0] ?? {};
    line.show(() =>
      count === 0 ? "reading the history" : `restored ${humanCount(done)} of ${humanCount(count)}`,
    );
  }
  return await page;
}

function restoredText({ key, action, content, left, isUndone }: Restored, dryRun: boolean): string {
  const insist = `${left}; --replace restores this node's version anyway`;
  if (isUndone) return undoneText(key);
  if (action === "none")
    return left
      ? `left ${key}: ${insist}`
      : `nothing to undo for ${key}: ${content} came back already`;
  const verb = dryRun ? "would restore" : "restored";
  return left ? `${verb} a part of ${key}: ${insist}` : `${verb} ${key}: ${content}`;
}
