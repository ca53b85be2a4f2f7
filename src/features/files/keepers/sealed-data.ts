/** Makes keepers count as holders in `sync` and in all verdicts. A keeper cannot answer an audit, so this node does, by running a round. */
import { settledWithin } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { isSettled, type Lack, nothing, sumOf } from "../../../durability/amount.ts";
import { type Ask, type DataSet, Obstacle, type Snapshot } from "../../../durability/data-set.ts";
import { scopeData } from "../../../durability/scope-data.ts";
import { activityOf, fullText } from "./status-text.ts";
import type { KeepersDeps } from "./deps.ts";
import type { Exchange, Outcome } from "./holder/exchange.ts";
import type { Keepers } from "./keepers.ts";

type Deps = Pick<KeepersDeps, "clock" | "contentsOf" | "identity" | "node">;

/** How long an audit waits for a round. After that it reports the progress, and the next audit waits for the same round. */
const answerMs = 1_000;

/** Returns the data set with the keepers of its namespace, if it has any. */
export function withKeepers(deps: Deps, keepers: Keepers, data: DataSet): DataSet {
  const scope = /^(?:namespace|folder)\/([0-9a-f]{64})$/.exec(data.id)?.[1];
  if (scope === undefined) return data;
  const exchanges = new Map(keepers.exchanges(scope).map((each) => [each.place.keeper, each]));
  const copies = Array.from(
    exchanges,
    ([peer, exchange]) => [peer, copyName(deps, exchange)] as const,
  );
  return {
    ...data,
    ...(exchanges.size > 0 && { keepers: [...exchanges.keys()] }),
    holders: () => new Map([...data.holders(), ...copies]),
    audienceOf: (peer) => exchanges.get(peer)?.audience,
    offersOf: (peer, token) => {
      const exchange = exchanges.get(peer);
      return exchange && offersOf(deps, exchange, data, token);
    },
    activityOf: (peer) => {
      const exchange = exchanges.get(peer);
      return exchange && activityOf(exchange.status);
    },
    snapshot: async (options) => {
      const snapshot = await data
        .snapshot(options)
        .catch((error: unknown) => Promise.reject(whyUnfilled(exchanges.values()) ?? error));
      const pending = new Map<string, Promise<Lack>>();
      const audit: Snapshot["audit"] = async (ask, peer) => {
        // A `sync` keeps its snapshot while keepers are added or replaced.
        const exchange = keepers.exchanges(scope).find(({ place }) => place.keeper === peer);
        if (exchange === undefined) return snapshot.audit(ask, peer);
        const key = `${peer} ${exchange.audience}`;
        const work = pending.getOrInsertComputed(key, () =>
          confirm(deps, exchange, data, snapshot, options),
        );
        if (!(await settledWithin(deps.clock, answerMs, work))) return progressOf(exchange);
        pending.delete(key);
        return work;
      };
      return { ...snapshot, audit };
    },
  };
}

/** A receipt is void once the keeper's copy was discarded, or found to have lost data. */
function copyName({ node }: Deps, { place, status }: Exchange): string {
  const removedAt = node.scopes.policies.get(place.scope)?.keeperRemovedAt(place.keeper);
  return `sealed ${removedAt} ${status.incident?.at ?? 0}`;
}

/** Returns why a copy that is still filling gets nothing from a keeper. */
function whyUnfilled(exchanges: IteratorObject<Exchange>): Obstacle | undefined {
  const [failure] = exchanges.flatMap(({ status, sync }) =>
    sync.copy.isReady || status.failure === undefined ? [] : [status.failure],
  );
  return failure && new Obstacle(failure);
}

/** Until a round has found what the keeper lacks, the audit has no result. */
function progressOf({ status: { lack } }: Exchange): Lack {
  const { items, bytes, oldestAt, nonFiles } = lack;
  if (items === 0) throw new CoterieError("OVERLOADED", "the round has not ended yet");
  return { items, bytes, oldestAt, nonFiles };
}

/** Resolves with what the keeper lacks of the snapshot. Only a round that began after the snapshot counts. */
async function confirm(
  { clock, contentsOf, identity, node }: Deps,
  exchange: Exchange,
  data: DataSet,
  snapshot: Snapshot,
  { scan, signal }: Parameters<DataSet["snapshot"]>[0],
): Promise<Lack> {
  const { scope } = exchange.place;
  const isBusy = (): boolean => contentsOf(scope)?.isIdle() === false;
  const wasBusy = isBusy();
  const { lack } = await exchange.round(scan ? { isUrgent: true } : {});
  if (lack.code === "keeperFull") {
    // Garbage is freed only while the folder is idle, so waiting may still help. Omitting the code keeps `sync` waiting.
    const code = wasBusy || isBusy() ? undefined : lack.code;
    return { ...lack, code, reason: fullText(exchange.status) };
  }
  if (!scan || data.kind !== "folder" || !isSettled(lack) || !contentsOf(scope)) return lack;
  // A file that was renamed meanwhile may be in the log only as a deletion. The folder's audit of itself waits for the new path.
  const entries = scopeData(node.scopes, node.scopes.get(scope)!, clock);
  const ask: Ask = (id, question) =>
    (id === data.id ? data : entries).answer(identity.peer, question, signal);
  const own = await snapshot.audit(ask, identity.peer);
  return sumOf([own, (await exchange.round({ isUrgent: true })).lack]);
}

/** The round that each run of `sync` waits for, by its token and the keeper. */
const readings = new WeakMap<Uint8Array, Map<Exchange, Promise<Outcome>>>();

/** Resolves with what this node lacks of the log as it was at the first call with this token; undefined while that is unknown. */
async function offersOf(
  { clock }: Deps,
  exchange: Exchange,
  data: DataSet,
  token: Uint8Array,
): Promise<Lack | undefined> {
  const rounds = readings.getOrInsert(token, new Map());
  const round = rounds.getOrInsertComputed(exchange, () => exchange.round());
  if (!(await settledWithin(clock, answerMs, round))) return undefined;
  const { isRead, failure } = await round;
  if (!isRead) rounds.delete(exchange);
  if (!isRead) return { ...nothing, ...failure };
  await exchange.sync.copy.store.flushed();
  try {
    return (await data.missing?.()) ?? nothing;
  } catch (error) {
    if (error instanceof Obstacle) return { ...nothing, ...error.why, isLocal: true };
    throw error;
  }
}
