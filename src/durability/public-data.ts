/** The public state as a data set. Every trusted member keeps it. On a blind link, an exchange of the directory stands in for an audit. */
import type { PeerId } from "../core/ports.ts";
import type { MemberList } from "../membership/members.ts";
import { nothing } from "./amount.ts";
import type { DataSet, Snapshot } from "./data-set.ts";
import { publicDataId, stateData, type StateDataDeps } from "./state-data.ts";
import { userValues } from "./user-values.ts";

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
