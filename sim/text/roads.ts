/** The roads by which edits reach a merge. Each returns the merged text with line feeds, or undefined for a refusal. */
import * as Y from "yjs";
import { CoterieError } from "../../src/core/errors.ts";
import { docClientsMax } from "../../src/crdt/text.ts";
import type { DataFormat } from "../../src/features/data/documents/data-formats.ts";
import { EditorCopy } from "../../src/features/data/documents/editor-copy.ts";
import { mergeCopy } from "../../src/features/data/documents/merge-copy.ts";
import { YjsText } from "../../src/features/data/documents/yjs-text.ts";
import { mergeLines } from "../../src/features/files/folders/model/merge-lines.ts";
import { SharedTextArea } from "../../src/features/status/ui/page/text-area.ts";
import type { Prng } from "../engine/prng.ts";
import type { Sight } from "./oracle.ts";
import { type Story, textOf } from "./story.ts";

export type Road = {
  readonly name: string;
  /** Unless the merge sees both, each author's edits are written before the others' arrive, as in a partition. */
  readonly sight: Sight;
  readonly canRefuse?: true;
  merge(story: Story, prng: Prng): string | undefined;
};

export const roads: readonly Road[] = [
  {
    name: "doc edit",
    sight: "sees both",
    canRefuse: true,
    merge: (story) => editFiles(story, false),
  },
  {
    name: "doc edit offline",
    sight: "blind",
    canRefuse: true,
    merge: (story) => editFiles(story, true),
  },
  {
    name: "TextBinding",
    sight: "live",
    merge: (story, prng) => apart(story, inEditor(prng, typeEdits)),
  },
  {
    name: "text area",
    sight: "blind",
    merge: (story, prng) => apart(story, inEditor(prng, pasteAll)),
  },
  { name: "folder", sight: "sees both", canRefuse: true, merge: mergeFiles },
];

/** Makes an author's edits on a member's document, and returns the updates with their writers' client ids. */
type Author = (story: Story, author: number, document: YjsText) => Written[];
type Written = { readonly client: number; readonly update: Uint8Array };

function clientOf(author: number, run = 0): number {
  return docClientsMax * (1 + author + 10 * run);
}

function fileOf(story: Story, author: number): string {
  const text = textOf(story, author);
  return story.activities[author]!.includes("line ends") ? text.replaceAll("\n", "\r\n") : text;
}

function documentOf(text: string): YjsText {
  const document = new YjsText();
  document.create(text);
  return document;
}

/**
 * Each author runs `doc edit` on a file. Those who are apart then meet, and run it again. Undefined if any run is refused.
 */
export function exchangeFiles(
  base: string,
  files: readonly string[],
  { format, isApart }: { readonly format?: DataFormat; readonly isApart: boolean },
): string | undefined {
  const all = documentOf(base);
  const exchange = (document: YjsText, author: number, from: string): Written[] | undefined => {
    const [client, before] = [clientOf(author), document.toString()];
    try {
      const updates = mergeCopy(document, client, { base: from, text: files[author]!, format });
      return Array.from(updates, (update) => ({ client, update }));
    } catch (error) {
      const isRefusal = error instanceof CoterieError && error.code === "CONFLICT";
      if (isRefusal && document.toString() === before) return undefined;
      throw error;
    }
  };
  if (!isApart)
    return files.every((_, author) => exchange(all, author, base)) ? all.toString() : undefined;
  for (const author of files.keys()) all.apply(exchange(documentOf(base), author, base)!);
  return files.every((file, author) => exchange(all, author, file)) ? all.toString() : undefined;
}

function editFiles(story: Story, isApart: boolean): string | undefined {
  const files = story.activities.map((_, author) => fileOf(story, author));
  return exchangeFiles(textOf(story), files, { isApart });
}

function apart(story: Story, write: Author): string {
  const all = documentOf(textOf(story));
  for (const author of story.activities.keys())
    all.apply(write(story, author, documentOf(textOf(story))));
  return all.toString();
}

/** The daemon may restart before the editor has sent anything. */
function inEditor(prng: Prng, edit: (story: Story, author: number, text: Y.Text) => void): Author {
  return (story, author, document) => {
    const text = new Y.Doc().getText();
    const copy = new EditorCopy(text, {
      onEdit: () => undefined,
      onOtherProvider: () => undefined,
    });
    copy.receive({ client: clientOf(author) + 1, epoch: "0", ...document.changesSince(undefined) });
    edit(story, author, text);
    const client = clientOf(author, prng.below(2));
    copy.receive({ client: client + 1, epoch: "0", ...document.changesSince(undefined) });
    const written: Written[] = [];
    for (let next = copy.nextUpdate(); next !== undefined; next = copy.nextUpdate()) {
      document.applyOwn(client, next.update);
      written.push({ client, update: next.update });
      next.confirm();
    }
    return written;
  };
}

/** An editor such as CodeMirror reports each edit at its position. */
function typeEdits(story: Story, author: number, text: Y.Text): void {
  const { atoms, edits, reordering } = story;
  const offsets = [0];
  for (const atom of atoms) offsets.push(offsets.at(-1)! + atom.length);
  const own: { from: number; to: number; insert: string }[] = edits.filter(
    (edit) => edit.author === author,
  );
  if (reordering?.author === author) {
    const { from, order } = reordering;
    own.push({ from, to: from + order.length, insert: order.map((at) => atoms[at]).join("") });
  }
  text.doc!.transact(() => {
    for (const { from, to, insert } of own.toReversed()) {
      text.delete(offsets[from]!, offsets[to]! - offsets[from]!);
      text.insert(offsets[from]!, insert);
    }
  });
}

/** The author edits the text in another program, and pastes it over the old one. */
function pasteAll(story: Story, author: number, text: Y.Text): void {
  const area = {
    value: "",
    scrollTop: 0,
    selectionStart: 0,
    selectionEnd: 0,
    selectionDirection: "none" as const,
    setSelectionRange: () => undefined,
  };
  const shared = new SharedTextArea(area, text);
  shared.show(true);
  area.value = textOf(story, author);
  area.selectionEnd = area.value.length;
  shared.typed("insertFromPaste");
}

function mergeFiles(story: Story): string | undefined {
  const base = textOf(story);
  const [one, other] = [fileOf(story, 0), fileOf(story, 1)];
  const merged = mergeLines(base, one, other);
  if (merged !== mergeLines(base, other, one)) throw new Error("the order of two files matters");
  if (merged === undefined) return undefined;
  const wantsReturns = story.activities.flat().includes("line ends") && base.includes("\n");
  if (wantsReturns && /(?<!\r)\n/.test(merged)) throw new Error("the line ends are mixed");
  return merged.replaceAll("\r\n", "\n");
}
