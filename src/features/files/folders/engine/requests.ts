/** What the user can ask of an engine. `confirm` and `keep` must run between two passes. */
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import { absent } from "../model/content.ts";
import { failureOf } from "../model/phase.ts";
import { joinVectors } from "../model/vector.ts";
import type { ConfirmQuery } from "../schema.ts";
import { liveVersions, pathWrite } from "../store/versions.ts";
import type { Parts } from "./assemble.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { UnknownDirectory } from "./marker.ts";
import { baseFor } from "./operations.ts";
import { retryUnconfirmed } from "./pass.ts";

/** Scans the whole directory, and retries what has failed. */
export function rescan({ backlog, downloads, scanner }: Parts): void {
  scanner.scanAll();
  downloads.retryAll();
  for (const path of backlog.problems.keys()) backlog.add(path);
}

/** Agrees to what waits for the user: to everything, unless there are `answers`. */
export async function confirm(
  parts: Parts,
  lifecycle: Lifecycle,
  answers: ConfirmQuery,
): Promise<void> {
  const { deletions, rules, shelf } = parts;
  const agrees = (question: keyof ConfirmQuery): boolean =>
    answers[question] ?? Object.keys(answers).length === 0;
  const failure = failureOf(lifecycle.phase);
  if (failure instanceof UnknownDirectory) {
    if (!agrees("rejoin")) throw failure;
    await lifecycle.rejoin();
    return;
  }
  if (answers.rejoin === true) {
    shelf.stopWaiting();
    rescan(parts);
  }
  if (agrees("deletions")) deletions.confirm();
  if (agrees("unignored")) {
    rules.forgetFormer();
    parts.uncovered.release();
  }
  retryUnconfirmed(parts);
}

/** As `keep`, for a path that no pass looks at. A laptop with a part of the folder may be the only one left to give up a lost file. */
export async function keepIgnored(
  { clock, disk, node, state }: Parts,
  path: string,
): Promise<void> {
  const live = liveVersions(state, path);
  const [found] = (await disk.inspect([path])).found;
  if (found?.kind !== "absent" || live.some(({ content }) => content.kind === "directory")) {
    throw new CoterieError("CONFLICT", `this node does not synchronize ${quotePath(path)}`, {
      hint: "run this on a member that does",
    });
  }
  const base = { content: absent, vector: joinVectors(live.map(({ vector }) => vector)) };
  const edit = { content: absent, mtimeMs: Math.floor(clock.wallMs()), isMerge: false };
  await node.write(scopeNamespace, [pathWrite(path, edit, base, () => undefined)]);
}

/** Makes what is on the disk overwrite all live versions, even those that this node never had. */
export function keep(parts: Parts, path: string): void {
  const { backlog, deletions, index, state } = parts;
  const base = index.base(path);
  const live = liveVersions(state, path);
  const vector = joinVectors([...live, ...(base ? [base] : [])].map((each) => each.vector));
  index.setBase(path, { ...(base ?? baseFor(parts, absent, [])), vector });
  if (base !== undefined && index.rot.all.has(path)) {
    // The user takes the damaged bytes for an edit.
    index.rot.set(path, undefined);
    index.setTrust(path, base, "racy");
  }
  index.shelf.set(path, undefined);
  deletions.release(path);
  backlog.add(path);
}
