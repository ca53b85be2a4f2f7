/** The statements that a node knows, and what follows from them. */
import { bytesKey } from "../core/codec.ts";
import type { Identity } from "../core/identity.ts";
import { isPeerId, peerIdOf, publicKeyOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Tags } from "../core/tags.ts";
import type { PeerId } from "../core/ports.ts";
import QuickLRU from "quick-lru";
import { evaluate, type Standing, type Standings } from "./standing.ts";
import {
  decodeStatement,
  type Grant,
  type Issuer,
  type Rank,
  ranks,
  type Removal,
  type Statement,
  withIssuers,
} from "./statement.ts";

export type RosterListener = (changed: readonly PeerId[]) => void;

export class Roster {
  readonly network: Uint8Array;
  readonly #statements = new Map<string, Statement>();
  /** Keys that were ever granted a rank. */
  readonly #authors = new Set<string>();
  readonly #listeners = new Set<RosterListener>();
  /** Keys of peers as in `Standings`, because decoding a peer id takes longer than the rest of a lookup. */
  readonly #keys = new QuickLRU<PeerId, string>({ maxSize: limits.peersKnownMax });
  #standings: Standings | undefined;

  /** `network` is the id of the network. */
  constructor(network: Uint8Array) {
    this.network = network;
  }

  get statements(): Iterable<Statement> {
    return this.#statements.values();
  }

  get standings(): Standings {
    return (this.#standings ??= evaluate(this.#statements.values()));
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
      if (statement.kind === "grant") this.#authors.add(bytesKey(statement.subject));
      return true;
    });
    if (added.length > 0) this.#update();
    return added;
  }

  #update(): void {
    const before = this.#standings?.byKey;
    this.#standings = undefined;
    if (this.#listeners.size === 0) return;
    const changed = changedPeers(before, this.standings.byKey);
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

  /** True if the key (32 bytes) was ever granted a rank. Entries of such authors are accepted for good. */
  isAuthor(key: Uint8Array): boolean {
    return this.#authors.has(bytesKey(key));
  }

  /** Also takes ids that others only claim. Those that are not of an Ed25519 key have no standing. */
  standingOf(peer: PeerId): Standing | undefined {
    let key = this.#keys.get(peer);
    if (key === undefined) {
      if (!isPeerId(peer)) return undefined;
      key = bytesKey(publicKeyOf(peer));
      this.#keys.set(peer, key);
    }
    return this.standings.byKey.get(key);
  }

  /** The grant with which a key (32 bytes) proves its membership, also if that is void here. */
  proofOf(key: Uint8Array): Grant | undefined {
    const name = bytesKey(key);
    const standing = this.standings.byKey.get(name);
    if (standing === undefined) return undefined;
    if (standing.kind !== "removed") return standing.grant;
    return this.#grants().find(({ subject }) => bytesKey(subject) === name);
  }

  /** The highest ranks first. */
  #grants(): Grant[] {
    const grants = [...this.statements].filter((one): one is Grant => one.kind === "grant");
    return grants.toSorted((a, b) => b.rank - a.rank || b.signedAtMs - a.signedAtMs);
  }

  isMember(peer: PeerId): boolean {
    return this.standingOf(peer)?.kind === "member";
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

function changedPeers(
  before: Standings["byKey"] = new Map<string, Standing>(),
  after: Standings["byKey"],
): PeerId[] {
  const changed: PeerId[] = [];
  for (const [key, standing] of after) {
    const known = before.get(key);
    if (known?.kind === standing.kind && reasonOf(known) === reasonOf(standing)) continue;
    changed.push(peerIdOf(reasonOf(standing).subject));
  }
  return changed;
}

/** The statement that decided. */
function reasonOf(standing: Standing): Grant | Removal {
  return standing.kind === "removed" ? standing.removal : standing.grant;
}
