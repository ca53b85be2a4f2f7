/** Asks a member what it has made of this node's withdrawals. The format is in docs/reference/formats/wire.md. */
import { type Static, Type } from "typebox";
import { Check } from "typebox/schema";
import { badFormat, encodeUtf8 } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { parseFields } from "../../../private-namespaces/policies.ts";
import { type CallContext, callLimits, memberCalls } from "../../framework/member-calls.ts";
import type { EngineDeps } from "./engine/parts.ts";
import { awaitsWithdrawal } from "./engine/withdrawals.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { sentRowsOf } from "./store/sent-rows.ts";
import { versionsFrom } from "./store/versions.ts";

const protocol = { purpose: "/coterie/folder-withdrawals/1.0.0", since: "0.10.0" };

const Question = Type.Object({ id: Type.String(), path: Type.String({ maxLength: 1_024 }) });
const Amount = Type.Integer({ minimum: 0 });
const Answer = Type.Object({
  /** The time of the asker's latest withdrawal at or below the path, in Unix ms, and the number of them all. */
  latestMs: Amount,
  heard: Amount,
  /** Of those, how many are yet to be carried out, and how many have left a file in the directory. */
  due: Amount,
  kept: Amount,
  isPaused: Type.Boolean(),
});
export type Answer = Static<typeof Answer>;

type Stores = Pick<EngineDeps, "clock" | "disk" | "index" | "self" | "state">;

/** Counts the live withdrawals of one member at or below a path. */
export async function countWithdrawals(
  stores: Stores,
  top: string,
  member: PeerId,
): Promise<Omit<Answer, "isPaused">> {
  const { clock, disk, index, state } = stores;
  const counts = { latestMs: 0, heard: 0, due: 0, kept: 0 };
  const kept: string[] = [];
  for await (const [path, live] of versionsFrom(state, top, createYielder(clock))) {
    const own = live.find(({ author, isWithdrawal }) => isWithdrawal && author === member);
    if (own === undefined) continue;
    counts.heard++;
    counts.latestMs = Math.max(counts.latestMs, own.atMs);
    // A base that outlasts the withdrawal is another member's edit.
    const base = index.base(path) ?? index.shelf.get(path)?.base;
    const isEdit = base !== undefined && base.content.kind !== "directory";
    if (awaitsWithdrawal(stores, path, live)) counts.due++;
    else if (isEdit || sentRowsOf(index.store).get(path)?.role === "kept") kept.push(path);
  }
  while (kept.length > 0) {
    const { found } = await disk.inspect(kept.splice(0, folderLimits.batchPaths));
    counts.kept += found.filter(({ kind }) => kind !== "absent").length;
  }
  return counts;
}

/** Returns the function that stops it. */
export function serveWithdrawalChecks(context: CallContext, list: () => Folder[]): () => void {
  const { clock, node } = context;
  return memberCalls(context, protocol).serve(async (peer, request) => {
    const question = parseFields(request, callLimits.messageBytesMax);
    if (!Check(Question, question)) return badFormat("the question is invalid");
    const folder = list().find(({ settings }) => settings.id === question.id);
    if (!folder?.held?.sync.maySendTo(peer))
      throw new CoterieError("REFUSED", "no access to the folder");
    const stores = { ...folder.open(), clock, self: node.scopes.self };
    const counts = await countWithdrawals(stores, question.path, peer);
    await stores.index.store.flushed();
    return encodeUtf8(JSON.stringify({ ...counts, isPaused: folder.settings.paused === true }));
  });
}

export async function askAboutWithdrawals(
  context: CallContext,
  peer: PeerId,
  question: Static<typeof Question>,
  signal: AbortSignal,
): Promise<Answer> {
  const request = encodeUtf8(JSON.stringify(question));
  const bytes = await memberCalls(context, protocol).call(peer, request, signal);
  const answer = parseFields(bytes, callLimits.messageBytesMax);
  return Check(Answer, answer) ? answer : badFormat("the answer is invalid");
}
