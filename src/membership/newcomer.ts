/**
 * A node's own join. Its empty roster would accept any grant, even that of a removed admin, so it trusts only the peers that its
 * ticket names until it has a grant and the roster of one of them.
 */
import { toCoterieError } from "../core/errors.ts";
import type { Identity } from "../core/identity.ts";
import type { Clock, Log, PeerId, Store } from "../core/ports.ts";
import { metaKey } from "../state/storage/tables.ts";
import {
  encodeJoinRequest,
  type JoinRequest,
  readJoinRequest,
  signJoinRequest,
} from "../trust/invitation.ts";
import type { Roster } from "../trust/roster.ts";
import { membershipLimits } from "./limits.ts";

/** The ticket of a join that is not complete. */
export type PendingTicket = {
  /** Secret key of the invitation. */
  readonly secret: Uint8Array;
  readonly peers: readonly PeerId[];
  /** Deletes the secret key from disk, which marks the join as complete for later starts. */
  readonly discard: () => Promise<void>;
};

export type NewcomerDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly identity: Identity;
  readonly roster: Roster;
  readonly invitation: PendingTicket | undefined;
};

const requestKey = metaKey("join-request");

export class Newcomer {
  /** Outlasts the join, in case the grant turns out to be void. Unlike the ticket, it admits no other key. */
  request: JoinRequest | undefined;
  /** True until the first roster has arrived. */
  needsRoster: boolean;
  readonly #deps: NewcomerDeps;
  readonly #waiters = new Set<() => void>();
  #ticket: PendingTicket | undefined;

  constructor(deps: NewcomerDeps) {
    const { invitation, roster, identity } = deps;
    this.#deps = deps;
    this.#ticket = invitation;
    this.needsRoster = invitation !== undefined;
    this.request = invitation && signJoinRequest(invitation.secret, roster.network, identity);
  }

  load(store: Store): void {
    const saved = store.get(requestKey);
    this.request ??= saved && readJoinRequest(saved);
  }

  accepts(peer: PeerId): boolean {
    return this.#ticket?.peers.includes(peer) ?? true;
  }

  /** Gives the join a moment to complete, since a peer that is refused is not dialled again for up to 30 s. */
  async untilAccepted(peer: PeerId): Promise<void> {
    if (this.accepts(peer)) return;
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        cancel();
        this.#waiters.delete(wake);
        resolve();
      };
      const cancel = this.#deps.clock.after(membershipLimits.firstRosterWaitMs, wake);
      this.#waiters.add(wake);
    });
  }

  /** `isWhole` is false if this node's clock is so far behind that the latest statements were left out. */
  onRosterFetched(store: Store, isWhole: boolean): void {
    const { roster, identity } = this.#deps;
    const ticket = this.#ticket;
    if (ticket === undefined || !roster.isMember(identity.peer)) return;
    if (!isWhole) {
      this.needsRoster = false;
      return;
    }
    this.#ticket = undefined;
    for (const wake of this.#waiters) wake();
    void this.#complete(store, ticket);
  }

  async #complete(store: Store, ticket: PendingTicket): Promise<void> {
    try {
      store.transaction((tx) => tx.put(requestKey, encodeJoinRequest(this.request!)));
      await store.flushed(); // a crash must not lose the roster once the ticket is gone
      await ticket.discard();
    } catch (error) {
      const { code, message: reason } = toCoterieError(error);
      this.#deps.log.warn("could not save that this node has joined", { code, reason });
    }
    this.needsRoster = false;
  }
}
