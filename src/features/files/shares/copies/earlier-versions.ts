/** Tells users which earlier versions of a share the members still keep (see `succession.ts`). */
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { Holding } from "../../../framework/feature.ts";
import { type AllocationCandidates, presentMembers } from "./allocation.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { isUnavailable } from "../dag/dag.ts";
import type { EarlierVersion } from "../schemas.ts";
import type { ShareState } from "../share-state.ts";
import { FetchError } from "../../transfer/fetcher.ts";

type EarlierVersionsDeps = {
  readonly blocks: Pick<BlockStore, "root">;
  readonly shares: ShareState;
  readonly candidates: AllocationCandidates;
};

export const isReadable = ({
  isHere,
  copies,
}: Pick<EarlierVersion, "isHere" | "copies">): boolean => isHere || copies > 0;

/** The earlier versions of a share that some member has complete, the latest first. */
export function earlierVersionsOf(
  { blocks, shares, candidates }: EarlierVersionsDeps,
  name: string,
): EarlierVersion[] {
  const current = shares.get(name).map(({ root }) => root);
  const reports = shares.earlier(name).filter(({ root }) => !current.includes(root));
  if (reports.length === 0) return [];
  const members = new Set(candidates.list().map(({ peer }) => peer));
  const present = presentMembers(candidates);
  const versions: EarlierVersion[] = [];
  for (const [root, copies] of Map.groupBy(reports, (copy) => copy.root)) {
    const holders = shares.holders(root).filter((peer) => members.has(peer));
    if (holders.length === 0) continue;
    versions.push({
      root,
      bytes: copies[0]!.bytes,
      storedAt: Math.min(...copies.map(({ storedAt }) => storedAt)),
      holders,
      copies: holders.filter((peer) => present.has(peer)).length,
      isHere: blocks.root(parseRootCid(root))?.complete === true,
    });
  }
  return versions.toSorted((a, b) => b.storedAt - a.storedAt);
}

/** The shares whose current version is out of reach, with the members that keep an earlier one. */
export function earlierHoldings(deps: EarlierVersionsDeps): Holding[] {
  const { shares, candidates } = deps;
  const present = presentMembers(candidates);
  const isPresent = (peer: PeerId): boolean => present.has(peer);
  return [...new Set(shares.earlier().map(({ name }) => name))].flatMap((name) => {
    if (shares.get(name).every(({ root }) => shares.holders(root).some(isPresent))) return [];
    const holders = new Set(earlierVersionsOf(deps, name).flatMap((version) => version.holders));
    if (holders.size === 0) return [];
    return { kind: "share", name: `${name} (earlier version)`, holders: [...holders] };
  });
}

/** If a share could not be fetched, adds to the error how to read an earlier version. */
export function withEarlierVersion(
  deps: EarlierVersionsDeps,
  name: string,
  cause: unknown,
): unknown {
  const { code, message, hint } = toCoterieError(cause);
  const isUnfetched = cause instanceof FetchError || isUnavailable(cause) || code === "FILES_QUOTA";
  const earlier = isUnfetched ? earlierVersionsOf(deps, name).find(isReadable) : undefined;
  if (earlier === undefined) return cause;
  const offer = `get an earlier version with: coterie share get ${earlier.root} -o PATH`;
  return new CoterieError(code, message, { cause, hint: hint ? `${offer}; or ${hint}` : offer });
}
