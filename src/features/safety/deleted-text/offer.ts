/**
 * A document keeps the text that was deleted from it, and a member that gets access receives all of that. So a command that widens access
 * first offers fresh copies. It makes none unasked, since a member that is away must then restore its edits with `doc undo`.
 */
import { Option } from "commander";
import type { CommandContext } from "../../../cli/context.ts";
import { humanCount, plural } from "../../../cli/format.ts";
import { readSecret } from "../../../cli/input.ts";
import { quote } from "../../../cli/next-steps.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { systemClock } from "../../../host/system.ts";
import { wouldAsk } from "../losses/farewell.ts";
import { type DocumentName, documentText, refreshDocuments, withDeletedText } from "./documents.ts";

export type FreshDocsOptions = {
  readonly freshDocs?: boolean | undefined;
  readonly skipDocs?: boolean | undefined;
  readonly yes?: boolean | undefined;
};

type Unchecked = { readonly namespace: string; readonly reason: string };

/** For the JSON of a command. `behind` has the members that may lack the copies. */
export type DeletedText = {
  readonly deletedText?: {
    readonly refreshed: readonly DocumentName[];
    readonly remaining: readonly DocumentName[];
    readonly unchecked: readonly Unchecked[];
    readonly behind: readonly string[];
  };
};

/** The search ends after this time, unless the user wants all documents copied. */
export const searchMs = 3_000;
export const deliveryMs = 15_000;
/** As many as one request for a sync may name. */
const awaitedMax = 64;
const shownMax = 10;

export const freshDocsOption = (): Option =>
  new Option("--fresh-docs", "first make fresh copies of documents that carry deleted text");
export const skipDocsOption = (): Option =>
  new Option("--skip-docs", "do not look for such documents").conflicts("freshDocs");

/** Call it before access to the namespaces is granted. Throws if the user wants fresh copies, and one cannot be made. */
export async function offerFreshCopies(
  call: CommandContext,
  opened: () => Promise<readonly string[]>,
  { freshDocs, skipDocs, yes }: FreshDocsOptions,
): Promise<DeletedText> {
  if (skipDocs) return {};
  const { out } = call;
  const namespaces = await opened().catch((error: unknown) => {
    // A node in its first sync lists nothing, but may still invite.
    const { code, message } = toCoterieError(error);
    if (freshDocs || code !== "UNREACHABLE") throw error;
    out.noteUnlessJson(`warning: no documents were checked for deleted text, since ${message}`);
    return [];
  });
  // A script that captures the output can still have a terminal.
  const asks = out.tty && wouldAsk(call, yes);
  if (freshDocs) return copyAll(call, namespaces);
  const { found, unchecked } = await search(call, namespaces, systemClock.monotonicMs() + searchMs);
  if (found.length + unchecked.length === 0) return {};
  if (found.length > 0) {
    out.noteUnlessJson(
      `warning: new readers can recover text that was deleted from ${plural(found.length, "document")}:`,
    );
    noteSome(call, found.map(documentText));
  }
  noteUnchecked(call, unchecked);
  if (asks && (found.length > 0 || unchecked.some(isLate))) {
    out.note(
      "A fresh copy has the same text and no past. A member that has edited one while offline gets a notice with the command that merges its edits.",
    );
    const answer = await readSecret(call.io, "Make fresh copies first? [y/N] ");
    const readable = (each: string): boolean =>
      unchecked.every((other) => other.namespace !== each || isLate(other));
    if (/^y(?:es)?$/i.test(answer.trim())) return copyAll(call, namespaces.filter(readable));
  }
  const left = new Set([...found, ...unchecked].map(({ namespace }) => namespace));
  out.noteUnlessJson(
    "Next time, add --fresh-docs. Until a new reader has joined, a writer can run:",
  );
  noteSome(
    call,
    Array.from(left, (each) => call.commandLine(`doc refresh --all -n ${quote(each)}`)),
  );
  return { deletedText: { refreshed: [], remaining: found, unchecked, behind: [] } };
}

const lateReason = `the search ended after ${searchMs / 1000} s`;
const isLate = ({ reason }: Unchecked): boolean => reason === lateReason;

async function search(
  call: CommandContext,
  namespaces: readonly string[],
  untilMs?: number,
): Promise<{ found: DocumentName[]; unchecked: Unchecked[] }> {
  const found: DocumentName[] = [];
  const unchecked: Unchecked[] = [];
  for (const namespace of namespaces) {
    try {
      for await (const document of withDeletedText(call, namespace, untilMs)) found.push(document);
    } catch (error) {
      const { code, message } = toCoterieError(error);
      const reason = code === "TIMEOUT" && untilMs !== undefined ? lateReason : message;
      unchecked.push({ namespace, reason });
    }
  }
  return { found, unchecked };
}

async function copyAll(call: CommandContext, namespaces: readonly string[]): Promise<DeletedText> {
  const { found, unchecked } = await search(call, namespaces);
  for (const { namespace, reason } of unchecked) {
    throw new CoterieError(
      "REFUSED",
      `the documents of ${namespace} cannot be checked: ${reason}`,
      {
        hint: `no access was granted; on a writer, run coterie doc refresh --all -n ${quote(namespace)}, and then use --skip-docs here`,
      },
    );
  }
  const refreshed = await refreshDocuments(call, found);
  if (refreshed.length === 0) return {};
  call.out.noteUnlessJson(`made a fresh copy of ${plural(refreshed.length, "document")}`);
  const lacking = new Set<string>();
  for (const namespace of new Set(refreshed.map((each) => each.namespace)))
    for (const name of await deliver(call, namespace)) lacking.add(name);
  const behind = [...lacking];
  if (behind.length > 0) {
    call.out.noteUnlessJson(
      `warning: until they have synced, these members may still pass the deleted text on: ${behind.join(", ")}`,
    );
  }
  return { deletedText: { refreshed, remaining: [], unchecked, behind } };
}

/** A grant can overtake the copies, so this waits for the members that are online. It resolves with those that may still lack them. */
async function deliver({ client }: CommandContext, namespace: string): Promise<string[]> {
  const { members } = await client.request("GET /v1/members", { query: { status: "alive" } });
  const alive = new Set(members.map(({ peerId }) => peerId));
  const { data } = await client.request("GET /v1/copies", { query: { namespace } });
  const holders = data.flatMap((each) => each.members);
  const online = holders.filter(({ peerId }) => alive.has(peerId)).slice(0, awaitedMax);
  const json = { namespace, with: online.map(({ peerId }) => peerId), timeoutMs: deliveryMs };
  const events =
    online.length > 0 ? await Array.fromAsync(client.stream("POST /v1/sync", { json })) : [];
  const isSynced = events.at(-1)?.outcome === "synced";
  return holders.filter((each) => !isSynced || !online.includes(each)).map(({ name }) => name);
}

function noteUnchecked(call: CommandContext, unchecked: readonly Unchecked[]): void {
  if (unchecked.length === 0) return;
  call.out.noteUnlessJson("warning: not all documents were checked for deleted text:");
  noteSome(
    call,
    unchecked.map(({ namespace, reason }) => `${namespace}: ${reason}`),
  );
}

function noteSome({ out }: CommandContext, lines: readonly string[]): void {
  for (const line of lines.slice(0, shownMax)) out.noteUnlessJson(`  ${line}`);
  if (lines.length > shownMax)
    out.noteUnlessJson(`  and ${humanCount(lines.length - shownMax)} more (--json has all)`);
}
