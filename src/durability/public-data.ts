/** The public state as a data set. Every trusted member keeps it. On a blind link, an exchange of the directory stands in for an audit. */
import { systemNamespaces } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import type { MemberList } from "../membership/members.ts";
import type { State } from "../state/state.ts";
import { type Lack, nothing } from "./amount.ts";
import type { DataSet, Snapshot } from "./data-set.ts";
import { durabilityLimits } from "./limits.ts";
import { publicDataId, stateData, type StateDataDeps } from "./state-data.ts";

type PublicDataDeps = StateDataDeps & {
  readonly members: MemberList;
  readonly hurry: (peer: PeerId) => void;
  readonly isClear: (peer: PeerId) => boolean;
  /** See `Directory.exchange`. Unless it is urgent, an earlier session will do. */
  readonly exchange: (peer: PeerId, isUrgent: boolean, signal: AbortSignal) => Promise<void>;
};

export function publicData(deps: PublicDataDeps): DataSet {
  const { clock, members, hurry, isClear, exchange, state } = deps;
  const data = stateData(publicDataId, deps);
  return {
    ...data,
    snapshot: async (options) => {
      const snapshot = await data.snapshot(options);
      const audit: Snapshot["audit"] = async (ask, peer) => {
        if (peer === undefined || isClear(peer)) return snapshot.audit(ask, peer);
        await exchange(peer, options.scan, options.signal);
        return userValues(state);
      };
      return { ...snapshot, audit };
    },
    offersOf: (peer, _token, signal) =>
      isClear(peer) ? undefined : exchange(peer, true, signal).then(() => nothing),
    isDirectoryOnly: (peer) => !isClear(peer),
    hasFixedHolders: true,
    kind: "state",
    name: "public state",
    holders: () => {
      const others = members.list(clock.wallMs()).filter(({ self }) => !self);
      // The other name voids the receipts from when it had everything.
      return new Map(others.map(({ peer }) => [peer, isClear(peer) ? "" : "directory"]));
    },
    mayAsk: isClear,
    takesDeliveries: isClear,
    hurry,
  };
}

/** What never crosses a blind link, with namespaces as the examples. Deletions do not count, so moving the values away ends the lack. */
export function userValues(state: State): Lack {
  const namespaces = state.namespaces().filter((name) => !systemNamespaces.includes(name));
  const items = namespaces.reduce((sum, name) => sum + state.valueCount(name), 0);
  const examples = namespaces.slice(0, durabilityLimits.examplesMax);
  return items === 0 ? nothing : { items, bytes: 0, declined: items, examples };
}
