/** What leaving a folder would lose, and when that needs `--force`. */
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { isNothing, isSettled } from "../../../durability/amount.ts";
import type { DataReport } from "../../../durability/auditor.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import type { NotedLosses } from "../../safety/losses/loss-schema.ts";
import { reportLosses, withNotes } from "../../safety/losses/own-losses.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import type { FetchedBlock } from "./engine/parts.ts";
import type { Folder, FolderContext } from "./folder.ts";
import { blockSource } from "./transfer.ts";

const probedFiles = 8;
/** For changes that are on their way, such as those that the scan has just found. */
const inFlightMs = 2_000;

/** `isOnlySealed`: only keepers have confirmed the folder, which is enough to leave it, but not to purge its list of files. */
export type LeaveCheck = NotedLosses & { readonly isOnlySealed: boolean };

/** Throws `CONFLICT` unless `force` is set or the other members, if there are any, have what was written here. */
export async function checkLeave(
  context: FolderContext,
  folder: Folder,
  { force, signal }: { readonly force: boolean; readonly signal: AbortSignal },
): Promise<LeaveCheck> {
  const beganAt = Math.floor(context.clock.wallMs());
  const report = await audit(context, folder, signal);
  const losses = reportLosses(context, [report]);
  const confirmed = report.holders.flatMap(({ peer, checkedAt = 0, lacks }) =>
    checkedAt >= beganAt && isNothing(lacks) ? peer : [],
  );
  const keepers = folder.policy?.keepers() ?? [];
  const isOnlySealed = confirmed.length > 0 && confirmed.every((peer) => keepers.includes(peer));
  const answer = { ...withNotes(losses, [report]), isOnlySealed };
  if (isOnlySealed) {
    const names = confirmed.map((peer) => memberName(context, peer)).join(", ");
    const note = `folder ${folder.name}: only the sealed copy on ${names} has confirmed its files; it opens for members with access, and with the root key`;
    answer.notes = [...(answer.notes ?? []), note];
  }
  if (force || confirmed.length > 0 || report.holders.length === 0) return answer;
  const isServed = await areOwnFilesServed(context, folder, signal).catch((error: unknown) => {
    throw unsent(folder, [...losses, toCoterieError(error)]);
  });
  if (!isServed) throw unsent(folder, losses);
  return answer;
}

export function unsent(
  { name }: Folder,
  causes: readonly { readonly message: string }[],
): CoterieError {
  const details = causes
    .map(({ message }) => `; ${message.replace(`folder ${name}: `, "")}`)
    .join("");
  return new CoterieError("CONFLICT", `other members may lack changes to ${name}${details}`, {
    hint: "try again when another member is online and up to date, or add --force",
  });
}

async function audit(
  { node: { durability } }: FolderContext,
  folder: Folder,
  signal: AbortSignal,
): Promise<DataReport> {
  const select = ({ id }: DataSet): boolean => id === folder.dataId;
  const [report] = (await durability.check({
    select,
    withinMs: durabilityLimits.checkMs,
    signal,
  })) as [DataReport];
  const isComing = report.holders.some(
    ({ contact, lacks }) => contact === "online" && lacks.reason === undefined && !isSettled(lacks),
  );
  if (!isComing || report.onlyHere.items === 0 || report.onlyHere.reason !== undefined)
    return report;
  await Array.fromAsync(
    durability.sync({
      select,
      copies: 1,
      members: [],
      timeoutMs: inFlightMs,
      isHurried: true,
      signal,
    }),
  );
  return { ...durability.report(select)[0]!, note: report.note };
}

/**
 * True if other members serve the latest and the largest files that were written here. This confirms nothing: it turns the refusal into
 * a warning where no single member can confirm everything, since they are too old or each keep a part.
 */
async function areOwnFilesServed(
  context: FolderContext,
  folder: Folder,
  signal: AbortSignal,
): Promise<boolean> {
  const { index } = folder.open();
  const breathe = createYielder(context.clock);
  const own: { hash: string; size: number; atMs: number }[] = [];
  for (const parent of index.parents()) {
    for (const { author, atMs, content } of (await index.readChildren(parent, breathe)).values())
      if (author === context.identity.peer && content.kind === "file" && content.size > 0)
        own.push({ ...content, atMs });
    await breathe();
  }
  const top = (by: "atMs" | "size"): typeof own =>
    own.toSorted((a, b) => b[by] - a[by]).slice(0, probedFiles);
  const missing = new Set([...top("atMs"), ...top("size")].map(({ hash }) => hash));
  const wanted = Array.from(missing, (hash) => ({ hash, length: 0 }));
  const take = async (blocks: readonly FetchedBlock[]): Promise<void> =>
    blocks.forEach(({ hash }) => missing.delete(hash));
  const source = blockSource({ ...context, keepers: () => undefined }, folder.held!);
  if (wanted.length > 0 && source.problem() === undefined) await source.fetch(wanted, take, signal);
  return missing.size === 0;
}
