/** Withdraws ignored files that this node has sent, and finds out where copies remain. */
import { type Static, Type } from "typebox";
import { Count } from "../../../api/schema.ts";
import { changedMeanwhile } from "../../../cli/input.ts";
import { createYielder, withDeadline } from "../../../core/concurrency.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { runsVersionBefore } from "../../../membership/versions.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { otherParticipants, possibleHolders } from "./participants.ts";
import { PathInFolder } from "./schema.ts";
import { liveFiles, versionsFrom } from "./store/versions.ts";
import { type Answer, askAboutWithdrawals, countWithdrawals } from "./withdrawal-check.ts";

export const WithdrawRequest = Type.Object(
  {
    path: PathInFolder,
    dryRun: Type.Optional(Type.Boolean({ description: "only report what would be withdrawn" })),
    files: Type.Optional(Type.Integer({ description: "refuse if there are more files than this" })),
  },
  { title: "FolderWithdraw", additionalProperties: false },
);

const Outcome = Type.Enum(
  ["removed", "kept", "pending", "paused", "offline", "outdated", "left", "keeper"],
  { description: "only `removed` says that the member's directory and history have no copy" },
);
export type Outcome = Static<typeof Outcome>;

export const Withdrawn = Type.Object(
  {
    files: Type.Integer({ description: "withdrawn by this request; 0 if it only checks again" }),
    paths: Type.Array(Type.String(), { description: "the ignored paths that they are at or in" }),
    members: Type.Array(
      Type.Object({ name: Type.String(), peerId: Type.String(), outcome: Outcome }),
      { description: "all that may have had a copy; empty for a dry run" },
    ),
    othersFiles: Type.Integer({
      ...Count,
      description: "withdrawn files of which another member's version stays in the folder",
    }),
  },
  { title: "FolderWithdrawn" },
);
export type Withdrawn = Static<typeof Withdrawn>;

const pollMs = 250;

/** Throws `NOT_FOUND` if this node has sent nothing there that it ignores, and `REFUSED` if it may not write. */
export async function withdraw(
  context: FeatureContext,
  folder: Folder,
  { path, dryRun = false, files: agreed = Infinity }: Static<typeof WithdrawRequest>,
  signal: AbortSignal,
): Promise<Withdrawn> {
  const { clock, identity } = context;
  const engine = folder.requireEngine();
  if (!folder.mayWrite) throw new CoterieError("REFUSED", `this node only receives ${folder.name}`);
  const { files, paths, tops } = await engine.planWithdrawal(path);
  if (files > agreed) throw changedMeanwhile("the number of files");
  if (!dryRun) await engine.withdraw(paths);
  const stores = { ...folder.open(), clock, self: identity.peer };
  const own = await countWithdrawals(stores, path, identity.peer);
  if (paths.length + own.heard === 0) {
    const message = `this machine has sent nothing at ${quotePath(path || folder.name)} that it ignores now`;
    throw new CoterieError("NOT_FOUND", message, {
      hint: "name the file in .gitignore or .coterieignore first, and withdraw it on the machine that sent it",
    });
  }
  if (dryRun) return { files, paths: [...tops], members: [], othersFiles: 0 };
  const members = await Promise.all(
    possibleHolders(folder.policy!, identity.peer).map(async (peerId) => {
      const outcome = await outcomeOf(context, folder, peerId, { path, own }, signal);
      return { name: memberName(context, peerId), peerId, outcome };
    }),
  );
  let othersFiles = 0;
  for await (const [, live] of versionsFrom(stores.state, path, createYielder(clock)))
    if (live.some((each) => each.isWithdrawal) && liveFiles(live).length > 0) othersFiles++;
  return { files, paths: [...tops], members, othersFiles };
}

/** Waits a while for a member that is at work. */
async function outcomeOf(
  context: FeatureContext,
  { policy, settings: { id } }: Folder,
  peer: PeerId,
  { path, own }: { readonly path: string; readonly own: Pick<Answer, "heard" | "latestMs"> },
  signal: AbortSignal,
): Promise<Outcome> {
  const { clock, identity, members } = context;
  if (policy!.keepers().includes(peer)) return "keeper";
  if (!otherParticipants(policy!, identity.peer).includes(peer)) return "left";
  if (runsVersionBefore(members, peer, "0.10.0")) return "outdated";
  if (members.status(peer) !== "alive") return "offline";
  let outcome: Outcome = "offline";
  const ask = async (inTime: AbortSignal): Promise<Outcome> => {
    for (; ; await clock.sleep(pollMs, inTime)) {
      const answer = await askAboutWithdrawals(context, peer, { id, path }, inTime);
      const hasHeard = answer.heard >= own.heard && answer.latestMs >= own.latestMs;
      if (hasHeard && answer.due === 0) return answer.kept > 0 ? "kept" : "removed";
      if (answer.isPaused) return "paused";
      outcome = "pending";
    }
  };
  try {
    return await withDeadline(clock, folderLimits.withdrawalWaitMs, signal, ask);
  } catch (error) {
    if (signal.aborted || !(error instanceof CoterieError)) throw error;
    return outcome;
  }
}
