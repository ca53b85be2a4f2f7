/** The worker thread that keeps documents in memory. Yjs runs only here, so that no document can block the daemon. */
import { parentPort } from "node:worker_threads";
import { badFormat } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { WorkerAnswer } from "../../../host/process/worker-thread.ts";
import {
  type ClockRange,
  clientOfUpdate,
  decodeDocUpdate,
  type DocStruct,
  encodeDocUpdate,
  type YjsId,
} from "../../../crdt/text.ts";
import { mergeRanges } from "./deletes.ts";
import { mergeCopy, rivalLinesOf } from "./merge-copy.ts";
import type { DocAnswers, DocEdit, DocRequest, EditOutcome } from "./worker-client.ts";
import { type DocApplyResult, YjsText } from "./yjs-text.ts";

type Copies = Map<string, YjsText>;

const copies: Copies = new Map();

parentPort?.on("message", (request: DocRequest) => {
  // eslint-disable-next-line unicorn/require-post-message-target-origin -- a thread's port has none
  parentPort?.postMessage(answerRequest(copies, request));
});

function answerRequest(documents: Copies, request: DocRequest): WorkerAnswer {
  try {
    return { value: perform(documents, request) };
  } catch (error) {
    return { error: toCoterieError(error).toBody() };
  }
}

/** The simulator calls this without a thread. */
export function perform(documents: Copies, request: DocRequest): DocAnswers[DocRequest["kind"]] {
  const documentOf = (doc: string): YjsText => {
    const document = documents.get(doc);
    if (document !== undefined) return document;
    throw new CoterieError("INTERNAL", "the document is not in memory");
  };
  switch (request.kind) {
    case "create":
      documents.set(request.doc, new YjsText());
      return {};
    case "apply":
      return { outcomes: applyUpdates(documentOf(request.doc), request) };
    case "rewind":
      return { undone: documentOf(request.doc).journal.rewind(request.updates) };
    case "text":
      return { text: documentOf(request.doc).toString() };
    case "rivals": {
      const found = rivalLinesOf(documentOf(request.doc), request.format);
      return { rivals: found.map(({ line, text }) => ({ line, text })) };
    }
    case "state":
      return documentOf(request.doc).changesSince(request.known, request.past);
    case "recent":
      return { recent: documentOf(request.doc).journal.changesAfter(request.cursor) };
    case "edit": {
      const answer = applyEdits(documentOf(request.doc), request);
      documentOf(request.doc).journal.endStep(answer.updates.length);
      return answer;
    }
    case "join":
      return { updates: request.runs.map(joinDocUpdates) };
    default:
      documents.delete(request.doc);
      return {};
  }
}

/** Each recent update can be undone by itself. The older ones share a transaction, which is faster. */
function applyUpdates(
  document: YjsText,
  { updates, areRecent }: Extract<DocRequest, { kind: "apply" }>,
): DocApplyResult[] {
  if (!areRecent) {
    const outcomes = document.apply(updates);
    document.journal.clear();
    return outcomes;
  }
  return updates.flatMap((update) => {
    const outcomes = document.apply([update]);
    document.journal.endStep(1);
    return outcomes;
  });
}

/** Applies each edit on its own, so that an invalid one does not affect the others, and joins their updates. */
function applyEdits(
  document: YjsText,
  { client, exists, edits }: Extract<DocRequest, { kind: "edit" }>,
): DocAnswers["edit"] {
  const updates: Uint8Array[] = [];
  const outcomes = edits.map((each): EditOutcome => {
    try {
      const isGone = !exists && updates.length === 0;
      for (const update of updatesOfEdit(document, client, each, isGone)) updates.push(update);
      return { length: document.length, text: "base" in each ? document.toString() : undefined };
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      const { code, message, hint } = error;
      return { code, message, hint };
    }
  });
  return { updates: joinUpdates(updates), outcomes };
}

function updatesOfEdit(
  document: YjsText,
  client: number,
  each: DocEdit,
  isGone: boolean,
): Iterable<Uint8Array> {
  if ("update" in each) {
    document.applyOwn(client, each.update);
    return [each.update];
  }
  if ("splices" in each) return document.edit(client, each.splices);
  if ("first" in each) return document.begin(client, each.first);
  if (each.replayed && document.applyReplayed(client, each.replayed)) return each.replayed;
  if (isGone && each.base !== "") {
    throw new CoterieError("NOT_FOUND", "there is no such document", {
      hint: "use an empty base to create it",
    });
  }
  return mergeCopy(document, client, each);
}

/** Small updates are joined up to this size; larger ones stay separate, each within the size limit of a value. */
const joinedBytesMax = 32 * 1024;

function joinUpdates(updates: readonly Uint8Array[]): Uint8Array[] {
  const groups: Uint8Array[][] = [];
  let bytes = 0;
  let client: number | undefined;
  for (const update of updates) {
    const next = clientOfUpdate(update) ?? client;
    const isOther = client !== undefined && next !== client;
    if (groups.length === 0 || isOther || bytes + update.length > joinedBytesMax) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)?.push(update);
    bytes += update.length;
    client = next;
  }
  return groups.map(joinDocUpdates);
}

/**
 * Joins consecutive updates of one client into one with the same effect. Unlike `mergeUpdates` of Yjs, it also joins
 * structs that continue each other, as if the text had been typed at once: a page typed letter by letter takes little
 * more space than its letters. Throws `BAD_FORMAT` for updates of several clients, or with a gap between them.
 */
export function joinDocUpdates(updates: readonly Uint8Array[]): Uint8Array {
  const client = updates.map(clientOfUpdate).find((id) => id !== undefined) ?? 0;
  const structs: DocStruct[] = [];
  const deletes = new Map<number, ClockRange[]>();
  for (const bytes of updates) {
    const update = decodeDocUpdate(bytes, client);
    for (const struct of update.structs) appendStruct(structs, struct, client);
    for (const [deleted, ranges] of update.deletes) {
      const all = deletes.getOrInsert(deleted, []);
      for (const range of ranges) all.push(range);
    }
  }
  for (const [deleted, ranges] of deletes) deletes.set(deleted, mergeRanges(ranges));
  return encodeDocUpdate({ structs: structs.map(withJoinedText), deletes }, client);
}

/** `parts` collects the texts of a run, to concatenate them once. */
type JoinedStruct = DocStruct & { readonly parts?: string[] };

function appendStruct(structs: JoinedStruct[], next: DocStruct, client: number): void {
  const last = structs.at(-1);
  if (last === undefined) {
    structs.push(next);
    return;
  }
  const end = last.clock + last.length;
  if (next.clock !== end) badFormat("there is a gap between the updates");
  const continues =
    sameId(next.origin, { client, clock: end - 1 }) &&
    sameId(next.rightOrigin, last.rightOrigin) &&
    (next.text === undefined) === (last.text === undefined);
  if (!continues) {
    structs.push(next);
    return;
  }
  const parts = last.parts ?? (last.text === undefined ? undefined : [last.text]);
  if (next.text !== undefined) parts?.push(next.text);
  const length = last.length + next.length;
  structs[structs.length - 1] = { ...last, length, ...(parts === undefined ? {} : { parts }) };
}

function withJoinedText({ parts, ...struct }: JoinedStruct): DocStruct {
  return parts === undefined ? struct : { ...struct, text: parts.join("") };
}

function sameId(a: YjsId | undefined, b: YjsId | undefined): boolean {
  return a?.client === b?.client && a?.clock === b?.clock;
}
