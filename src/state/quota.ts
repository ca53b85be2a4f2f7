/**
 * Quotas keep one member from filling every disk. A node applies them to its own writes: if it refused those of others at the quota, what
 * it has would depend on the order in which they arrive. A modified node can ignore them, so others refuse its entries too, but much later.
 * The rule is that a node stops before its peers would, and stops taking new values before it could fail to delete them:
 *
 * | What is counted          | A node refuses its own new values     | Others refuse the author's entries |
 * |--------------------------|---------------------------------------|------------------------------------|
 * | Values of one member     | at its share, a quarter of the quota  | at 2 shares                        |
 * | Values of all            | at the quota                          |                                    |
 * | Footprint of one member  | at 1.5 shares                         |                                    |
 * | Footprint of all         | at 6 shares, or 1.5 if it is shared   |                                    |
 * | Deletions of one member  |                                       | at 8 shares                        |
 *
 * The *footprint* is values and deletions together. Deleting a value hardly changes it, so even a member that deletes all the values
 * of all members stays below the last limit. Releases up to 0.4.0 refuse deletions at 2 shares, which is above a member's own footprint.
 */
import { bytesKey } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import type { Refusal, StoreReader } from "../core/ports.ts";
import { type BundleValidation, refuseTemporarily } from "./acceptance.ts";
import { encodeEntry, type Entry } from "./format/entry.ts";
import { rosterNamespace } from "./format/statements.ts";
import { addToUsage, authorUsages, footprintOf, readUsage, type Usage } from "./storage/usage.ts";

/** The quota of a member is that of the state, divided by this. */
export const memberQuotaDivisor = 4;
const MiB = 1024 * 1024;
const shares = { footprint: 1.5, acceptedValues: 2, acceptedDeletions: 8 };
/** So many deletions threaten no disk, and nodes that earlier releases left far over a small quota become equal again. */
const acceptedDeletionBytesMin = 16 * MiB;

type AuthorUsage = Usage & {
  readonly author: Uint8Array;
  /** True if other nodes refuse its entries for now. */
  readonly isRefused: boolean;
};

/** Counts an entry that this node is about to write, or throws `STATE_QUOTA`. `removes` tells whether it only removes content. */
export type Budget = (entry: Entry, removes: () => boolean) => void;

export class Quota {
  readonly #store: StoreReader;
  readonly #stateBytes: () => number;
  readonly #isShared: boolean;

  /** `stateBytes` is the quota of the whole state. If it `isShared`, one member may use all of it. */
  constructor(store: StoreReader, stateBytes: () => number, isShared = false) {
    this.#isShared = isShared;
    this.#store = store;
    this.#stateBytes = stateBytes;
  }

  get stateBytes(): number {
    return this.#stateBytes();
  }

  get memberBytes(): number {
    return Math.floor(this.stateBytes / (this.#isShared ? 1 : memberQuotaDivisor));
  }

  /**
   * The limits of values and deletions together.
   * @internal
   */
  get footprintBytes(): { readonly member: number; readonly state: number } {
    const member = shares.footprint * this.memberBytes;
    return { member, state: this.#isShared ? member : this.#safeFootprintBytes };
  }

  /** Peers still accept the deletions of a member that deletes all of this. */
  get #safeFootprintBytes(): number {
    return 0.75 * this.#accepted.deletions;
  }

  /**
   * True if the author may sign the deletion of a stale value again. The limit keeps a hostile member from spending so much of its quota
   * that others would refuse its deletions of live values.
   * @internal
   */
  hasRoomToDeleteAgain(author: Uint8Array): boolean {
    return this.usage(author).deletions + this.usage().values < this.#safeFootprintBytes;
  }

  get #accepted(): Usage {
    const { memberBytes } = this;
    return {
      values: shares.acceptedValues * memberBytes,
      deletions: Math.max(shares.acceptedDeletions * memberBytes, acceptedDeletionBytesMin),
    };
  }

  /** Returns the usage of an author, or of all. */
  usage(author?: Uint8Array): Usage {
    return readUsage(this.#store, author);
  }

  /** Returns why an author must not write values now, or after `pendingBytes` more, if so. */
  writeProblem(author: Uint8Array, pendingBytes = 0): CoterieError | undefined {
    const [own, all] = [this.usage(author), this.usage()];
    return (
      this.#valuesProblem(own, all, pendingBytes) ?? this.#footprintProblem(own, all, pendingBytes)
    );
  }

  /**
   * Returns the budget of one transaction. Values may cross their quota in it, so that a batch which begins below is written whole.
   * @internal
   */
  budget(author: Uint8Array): Budget {
    const [own, all] = [this.usage(author), this.usage()];
    const valuesProblem = this.#valuesProblem(own, all, 0);
    const accepted = this.#accepted;
    const { footprintBytes } = this;
    let added: Usage = { values: 0, deletions: 0 };
    return (entry, removes) => {
      // A checkpoint is smaller than the items that it replaces.
      if (entry.range !== undefined) return;
      const kind = kindOf(entry);
      const next = { ...added };
      addToUsage(next, encodeEntry(entry).length, kind === "deletions");
      const problem =
        (kind === "values" ? valuesProblem : undefined) ??
        this.#footprintProblem(own, all, footprintOf(next), footprintBytes);
      const isAccepted = own[kind] + next[kind] < accepted[kind];
      if (problem !== undefined && !(isAccepted && removes())) throw problem;
      added = next;
    };
  }

  #valuesProblem(own: Usage, all: Usage, pendingBytes: number): CoterieError | undefined {
    const { stateBytes, memberBytes } = this;
    if (own.values + pendingBytes >= memberBytes) {
      return valuesError(`this member has used up its quota of the state, ${inMiB(memberBytes)}`);
    }
    if (all.values + pendingBytes >= stateBytes) {
      return valuesError(`the members have used up the quota of the state, ${inMiB(stateBytes)}`);
    }
    return undefined;
  }

  #footprintProblem(
    own: Usage,
    all: Usage,
    pendingBytes: number,
    { member, state } = this.footprintBytes,
  ): CoterieError | undefined {
    if (footprintOf(own) + pendingBytes > member) return footprintError("this member", own, member);
    if (footprintOf(all) + pendingBytes > state) return footprintError("all members", all, state);
    return undefined;
  }

  /** Refuses entries of a validated bundle for now if their author has far too much here. */
  limit({ result, accepted }: BundleValidation): BundleValidation {
    if (accepted === undefined || accepted.header.namespace === rosterNamespace) {
      return { result, accepted };
    }
    const refused = this.#refusedKinds(this.usage(accepted.header.author));
    if (refused.length === 0) return { result, accepted };
    const rest = accepted.entries.filter(({ entry }) => !refused.includes(kindOf(entry)));
    const reason = "by a member that is far over its quota";
    return {
      result: refuseTemporarily(result, accepted.entries.length - rest.length, reason),
      accepted: rest.length === 0 ? undefined : { ...accepted, entries: rest },
    };
  }

  /** Returns whose entries are refused for now. */
  refusals(): Refusal[] {
    if (this.#refusedKinds(this.usage()).length === 0) return [];
    return [...authorUsages(this.#store)].flatMap(({ author, ...usage }) =>
      this.#refusedKinds(usage).map((kind) => ({ author, deletions: kind === "deletions" })),
    );
  }

  /** Returns the authors that have used up their quota. */
  exceeded(): AuthorUsage[] {
    const { memberBytes, footprintBytes } = this;
    return [...authorUsages(this.#store)]
      .filter((usage) => usage.values >= memberBytes || footprintOf(usage) >= footprintBytes.member)
      .map((usage) => ({ ...usage, isRefused: this.#refusedKinds(usage).length > 0 }));
  }

  #refusedKinds(usage: Usage): (keyof Usage)[] {
    const accepted = this.#accepted;
    return (["values", "deletions"] as const).filter((kind) => usage[kind] >= accepted[kind]);
  }
}

function kindOf({ body }: Entry): keyof Usage {
  return body === undefined ? "deletions" : "values";
}

export function refusalName({ author, deletions }: Refusal): string {
  return bytesKey(author) + (deletions ? "deletions" : "values");
}

function inMiB(bytes: number): string {
  return `${Number((bytes / MiB).toPrecision(3))} MiB`;
}

const raiseHint =
  "raise the quota on all nodes: coterie config set state.quota SIZE, then coterie config reload";

function valuesError(message: string): CoterieError {
  return new CoterieError("STATE_QUOTA", message, { hint: `delete something, or ${raiseHint}` });
}

/** Deleting more frees little once deletions are what takes the space. */
function footprintError(whose: string, usage: Usage, limitBytes: number): CoterieError {
  if (!isCrowdedByDeletions(usage, limitBytes))
    return valuesError(`this write would take ${whose} far over the quota of the state`);
  const message = `the deletions of ${whose} take ${inMiB(usage.deletions)}, which leaves no room in the quota of the state`;
  const hint = `deletions of keys are collected after state.gracePeriodDays (see: coterie usage); to write now, ${raiseHint}`;
  return new CoterieError("STATE_QUOTA", message, { hint });
}

/** True if deletions take more of a footprint's limit than is set aside for them, and so displace values. */
export function isCrowdedByDeletions({ deletions }: Usage, footprintBytes: number): boolean {
  return deletions > footprintBytes * (1 - 1 / shares.footprint);
}
