/** The statements that a node knows, and what follows from them. */
import { bytesKey } from "../core/codec.ts";
import type { Identity } from "../core/identity.ts";
import { isPeerId, peerIdOf, publicKeyOf } from "../core/ids.ts";
import type { Tags } from "../core/tags.ts";
import type { PeerId } from "../core/ports.ts";
import { evaluate, type Standing, type Standings } from "./standing.ts";
import {
  decodeStatement,
  type Grant,
  type Invitation,
  type Issuer,
  type Rank,
  ranks,
  type Removal,
  type Statement,
  withIssuers,
} from "./statement.ts";
import { StatementIndex } from "./statement-index.ts";
import { hasUntrustedTag } from "./untrusted.ts";

export type RosterListener = (changed: readonly PeerId[]) => void;

export class Roster {
  readonly network: Uint8Array;
  readonly #statements = new Map<string, Statement>();
  /** Keys that were ever granted a rank. */
  readonly #authors = new Set<string>();
  /** Those of the authors that have no grant without the untrusted tag. */
  readonly #untrustedAuthors = new Set<string>();
  #knowsUntrusted = false;
  /** The keys that joined with an invitation, by its key. */
  readonly #invited = new Map<string, Set<string>>();
  readonly #index = new StatementIndex();
  readonly #listeners = new Set<RosterListener>();
  /** Keys of peers that have a standing, because decoding a peer id takes longer than the rest of a lookup. */
  readonly #keys = new Map<PeerId, string>();
  readonly #standings = {
    byKey: new Map<string, Standing>(),
    removals: new Map<string, readonly Removal[]>(),
    invitations: new Map<string, Invitation>(),
  };

  /** `network` is the id of the network. */
  constructor(network: Uint8Array) {
    this.network = network;
  }

  get statements(): Iterable<Statement> {
    return this.#statements.values();
  }

  /** A live view: its maps change as statements are added. */
  get standings(): Standings {
    return this.#standings;
  }

  /** Returns the statements that were new. Throws `BAD_FORMAT` for invalid ones. */
  addEncoded(encoded: readonly Uint8Array[]): Statement[] {
    return this.add(encoded.map((bytes) => decodeStatement(bytes, this.network)));
  }

  /** Also adds the grants of the issuers. Returns the statements that were new. */
  add(statements: readonly Statement[]): Statement[] {
    const all = statements.flatMap((statement) => [...withIssuers(statement)]);
    const added = all.filter((statement) => {
      const name = bytesKey(statement.hash);
      if (this.#statements.has(name)) return false;
      this.#statements.set(name, statement);
      this.#index.add(statement);
      if (statement.kind === "grant") this.#noteGrant(statement);
      return true;
    });
    if (added.length > 0) this.#update(this.#index.affectedBy(added));
    return added;
  }

  #noteGrant({ subject, invitation, tags }: Grant): void {
    const key = bytesKey(subject);
    if (hasUntrustedTag(tags)) {
      this.#knowsUntrusted = true;
      if (!this.#authors.has(key)) this.#untrustedAuthors.add(key);
    } else this.#untrustedAuthors.delete(key);
    this.#authors.add(key);
    if (invitation === undefined) return;
    const name = bytesKey(invitation);
    this.#invited.getOrInsert(name, new Set()).add(key);
  }

  #update(keys: ReadonlySet<string>): void {
    const { byKey, removals, invitations } = this.#standings;
    const after = evaluate(this.#index.deciding(keys));
    const changed: PeerId[] = [];
    for (const key of keys) {
      const [was, is] = [byKey.get(key), after.byKey.get(key)];
      const isSame =
        was?.kind === is?.kind && reasonOf(was) === reasonOf(is) && markOf(was) === markOf(is);
      if (!isSame && this.#listeners.size > 0) changed.push(peerIdOf(reasonOf(is ?? was)!.subject));
      setOrDelete(byKey, key, is);
      setOrDelete(removals, key, after.removals.get(key));
      setOrDelete(invitations, key, after.invitations.get(key));
    }
    for (const listener of this.#listeners) listener(changed);
  }

  has(hash: Uint8Array): boolean {
    return this.#statements.has(bytesKey(hash));
  }

  get(hash: Uint8Array): Statement | undefined {
    return this.#statements.get(bytesKey(hash));
  }

  /** The standings if these statements were added. */
  with(statements: readonly Statement[]): Standings {
    const isKnown = statements.every(({ hash }) => this.has(hash));
    return isKnown ? this.standings : evaluate([...this.#statements.values(), ...statements]);
  }

  /** Like `with` for one key (32 bytes), without evaluating the others. */
  standingWith(key: Uint8Array, statements: readonly Statement[]): Standing | undefined {
    const name = bytesKey(key);
    const added = statements.filter(({ hash }) => !this.has(hash));
    if (added.length === 0) return this.#standings.byKey.get(name);
    return evaluate(this.#index.deciding([name], added)).byKey.get(name);
  }

  /** The statements whose subject is this key (32 bytes), in force or not. */
  about(key: Uint8Array): readonly Statement[] {
    return this.#index.about(bytesKey(key));
  }

  /** The keys, as in `Standings`, that were ever granted a rank with this invitation. */
  invitedWith(invitation: Uint8Array): ReadonlySet<string> {
    return this.#invited.get(bytesKey(invitation)) ?? new Set();
  }

  /** True if the key (32 bytes) was ever granted a rank. Entries of such authors are accepted for good. */
  isAuthor(key: Uint8Array): boolean {
    return this.#authors.has(bytesKey(key));
  }

  /**
   * True if the key (32 bytes) was ever granted a rank without the untrusted tag. Further statements never make it false, so what a
   * node accepts does not depend on their order.
   * @internal
   */
  isTrustedAuthor(key: Uint8Array): boolean {
    return this.isAuthor(key) && !this.#untrustedAuthors.has(bytesKey(key));
  }

  /** @internal True if any grant, in force or not, has the untrusted tag. */
  get knowsUntrusted(): boolean {
    return this.#knowsUntrusted;
  }

  /** Also takes ids that others only claim. Those that are not of an Ed25519 key have no standing. */
  standingOf(peer: PeerId): Standing | undefined {
    let key = this.#keys.get(peer);
    if (key === undefined) {
      if (!isPeerId(peer)) return undefined;
      key = bytesKey(publicKeyOf(peer));
      if (this.#standings.byKey.has(key)) this.#keys.set(peer, key);
    }
    return this.standings.byKey.get(key);
  }

  /** The grant with which a key (32 bytes) proves its membership, also if that is void here. */
  proofOf(key: Uint8Array): Grant | undefined {
    const standing = this.standings.byKey.get(bytesKey(key));
    if (standing === undefined) return undefined;
    if (standing.kind !== "removed") return standing.grant;
    const grants = this.about(key).filter((one) => one.kind === "grant");
    return grants.toSorted((a, b) => b.rank - a.rank || b.signedAtMs - a.signedAtMs)[0];
  }

  isMember(peer: PeerId): boolean {
    return this.standingOf(peer)?.kind === "member";
  }

  /** @internal The current ones. */
  untrustedMembers(): PeerId[] {
    if (!this.#knowsUntrusted) return [];
    return [...this.standings.byKey.values()].flatMap((standing) =>
      standing.kind === "member" && standing.isUntrusted ? peerIdOf(standing.grant.subject) : [],
    );
  }

  /** @internal True if the peer was invited as untrusted. A removal does not end that. */
  isUntrusted(peer: PeerId): boolean {
    const standing = this.#knowsUntrusted ? this.standingOf(peer) : undefined;
    if (standing === undefined) return false;
    if (standing.kind === "member") return standing.isUntrusted === true;
    const statements = this.about(publicKeyOf(peer));
    return statements.some((one) => one.kind === "grant" && hasUntrustedTag(one.tags));
  }

  /** True for members with this rank or a higher one. */
  hasRank(peer: PeerId, rank: Rank): boolean {
    const standing = this.standingOf(peer);
    return standing?.kind === "member" && standing.rank >= rank;
  }

  /** Tags that admins gave to a member. */
  tagsOf(peer: PeerId): Tags {
    const standing = this.standingOf(peer);
    return standing?.kind === "member" ? standing.grant.tags : {};
  }

  /** Returns what an identity needs to sign statements; undefined unless it is an admin or owner. */
  issuer(identity: Identity): Issuer | undefined {
    const standing = this.standingOf(identity.peer);
    if (standing?.kind !== "member" || standing.rank === ranks.member) return undefined;
    return { identity, proof: standing.grant };
  }

  /** Calls `listener` after each change with the peers whose standings changed; the returned function unsubscribes. */
  onChange(listener: RosterListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

function setOrDelete<V>(map: Map<string, V>, key: string, value: V | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

function markOf(standing: Standing | undefined): true | undefined {
  return standing?.kind === "member" ? standing.isUntrusted : undefined;
}

/** The statement that decided. */
function reasonOf(standing: Standing | undefined): Grant | Removal | undefined {
  return standing?.kind === "removed" ? standing.removal : standing?.grant;
}
