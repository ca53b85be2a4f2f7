/** Finds out whether a file or folder can be fetched: checks this node, the quota, the holders, the DHT and each member. */
import type { CID } from "multiformats/cid";
import { toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { AllocationCandidates } from "./copies/allocation.ts";
import type { BlockStore } from "./blocks/block-store.ts";
import type { OfflineDag } from "./dag/dag.ts";
import { freeSpaceOf } from "./copies/free-space.ts";
import type { DiagnosisStep } from "./schemas.ts";
import type { ShareState } from "./share-state.ts";
import type { ContentProviders, DagFetcher } from "../transfer/transfer.ts";

export type DiagnoseDeps = {
  readonly blocks: Pick<BlockStore, "has" | "usage">;
  readonly dag: Pick<OfflineDag, "isWhole">;
  readonly shares: Pick<ShareState, "holders">;
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly fetcher: Pick<DagFetcher, "probe">;
  readonly providers: Pick<ContentProviders, "find">;
};

export async function* diagnose(
  deps: DiagnoseDeps,
  root: CID,
  signal: AbortSignal,
): AsyncGenerator<DiagnosisStep> {
  if (await deps.dag.isWhole(root, signal)) {
    yield { step: "here", verdict: "ok", detail: "this node has a complete copy" };
    return;
  }
  const detail = deps.blocks.has(root) ? "this node has a part of it" : "it is not on this node";
  yield { step: "here", verdict: "warn", detail };
  yield checkQuota(deps);
  const holders = deps.shares.holders(root.toString());
  const others = holders.filter((peer) => peer !== deps.candidates.self);
  yield countMembers("holders", others, "reported a copy");
  const providers = yield* checkProviders(deps, root, others, signal);
  let isDecided = false;
  for (const peer of new Set([...others, ...providers])) {
    const result = await checkPeer(deps, root, peer, signal);
    // the DHT names a provider for up to two days after it has dropped its copy or left
    const mayBeStale = result.verdict === "fail" && !others.includes(peer);
    isDecided ||= !mayBeStale;
    yield mayBeStale ? { ...result, verdict: "warn" } : result;
  }
  if (!isDecided) yield { step: "member", verdict: "fail", detail: "found no member that has it" };
}

function checkQuota({ blocks }: DiagnoseDeps): DiagnosisStep {
  const { free } = freeSpaceOf(blocks.usage());
  return free > 0
    ? { step: "quota", verdict: "ok", detail: `${free} bytes of files.quota are free` }
    : { step: "quota", verdict: "fail", detail: "files.quota is used up" };
}

function countMembers(step: string, peers: readonly PeerId[], what: string): DiagnosisStep {
  const members = peers.length === 1 ? "1 member" : `${peers.length} members`;
  return { step, verdict: peers.length > 0 ? "ok" : "warn", detail: `${members} ${what}` };
}

async function* checkProviders(
  { providers }: DiagnoseDeps,
  root: CID,
  holders: readonly PeerId[],
  signal: AbortSignal,
): AsyncGenerator<DiagnosisStep, readonly PeerId[]> {
  try {
    const found = await providers.find(root, signal);
    const step = countMembers("providers", found, "found in the DHT");
    // Recorded holders do not announce their copies.
    yield holders.length > 0 ? { ...step, verdict: "ok" } : step;
    return found;
  } catch (error) {
    yield { step: "providers", verdict: "fail", detail: toCoterieError(error).message };
    return [];
  }
}

async function checkPeer(
  { fetcher }: DiagnoseDeps,
  root: CID,
  peer: PeerId,
  signal: AbortSignal,
): Promise<DiagnosisStep> {
  try {
    const { copy, detail } = await fetcher.probe(root, peer, signal);
    const verdict = copy === "present" ? "ok" : "fail";
    return { step: "member", verdict, detail: `${peer}: ${detail}` };
  } catch (error) {
    const { code, message } = toCoterieError(error);
    return { step: "member", verdict: "fail", detail: `${peer}: ${message} (${code})` };
  }
}
