/**
 * Derives the keys with which two members find each other on the public DHT:
 *
 *     HMAC-SHA256(network secret, tag || X25519(one's key, the other's) || listener's key || day)
 *
 * The network secret alone would let every removed member and old ticket track the members forever.
 * A newcomer uses its invitation's key in place of its own.
 */
import { createHmac } from "node:crypto";
import { ed25519, x25519 } from "@noble/curves/ed25519.js";
import QuickLRU from "quick-lru";
import { domainTag, type Identity } from "../../core/identity.ts";
import { publicKeyOf } from "../../core/ids.ts";
import type { Clock, NetworkKeys, PeerId } from "../../core/ports.ts";

/** The peers that this node may meet at present. */
export interface Partners {
  members(): readonly PeerId[];
  /** The public keys of this node's invitations that can still be used. */
  invitations(): readonly Uint8Array[];
  /** The ticket of a join that is not complete. */
  ticket(): { readonly secret: Uint8Array; readonly peers: readonly PeerId[] } | undefined;
}

type PairKeysDeps = {
  readonly identity: Identity;
  readonly network: Pick<NetworkKeys, "secret">;
  readonly clock: Pick<Clock, "wallMs">;
  readonly partners: Partners;
};

const tag = domainTag("coterie/public-dht/1");
const dayMs = 86_400_000;

export class PairKeys {
  readonly #deps: PairKeysDeps;
  readonly #agreements = new QuickLRU<string, Uint8Array | undefined>({ maxSize: 128 });

  constructor(deps: PairKeysDeps) {
    this.#deps = deps;
  }

  /** The keys with which others may call this node. Adjacent days cover midnight and wrong clocks. */
  offered(): string[] {
    const { identity, partners } = this.#deps;
    const callers = [...partners.invitations(), ...partners.members().map(publicKeyOf)];
    const today = this.#today();
    return [today, today + 1, today - 1].flatMap((day) =>
      callers.flatMap((key) => this.#derive(identity.seed, key, identity.publicKey, day) ?? []),
    );
  }

  /** The keys with which this node may call the peer; none unless it is a partner. */
  forCalling(peer: PeerId): string[] {
    const { identity, partners } = this.#deps;
    const ticket = partners.ticket();
    if (!(ticket?.peers ?? partners.members()).includes(peer)) return [];
    // An interrupted join may have used up the ticket, and made this node a member.
    const seeds = ticket === undefined ? [identity.seed] : [identity.seed, ticket.secret];
    const listener = publicKeyOf(peer);
    return seeds.flatMap((seed) => this.#derive(seed, listener, listener, this.#today()) ?? []);
  }

  #today(): number {
    return Math.floor(this.#deps.clock.wallMs() / dayMs);
  }

  #derive(
    seed: Uint8Array,
    other: Uint8Array,
    listener: Uint8Array,
    day: number,
  ): string | undefined {
    const name = `${seed === this.#deps.identity.seed} ${other.toHex()}`;
    const agreement = this.#agreements.getOrInsertComputed(name, () => agree(seed, other));
    if (agreement === undefined) return undefined;
    const hmac = createHmac("sha256", this.#deps.network.secret);
    return hmac.update(tag).update(agreement).update(listener).update(String(day)).digest("hex");
  }
}

/** X25519 between two Ed25519 keys (RFC 7748, 4.1). An admin can sign for an invalid point, which yields undefined. */
function agree(seed: Uint8Array, publicKey: Uint8Array): Uint8Array | undefined {
  const { utils } = ed25519;
  try {
    return x25519.getSharedSecret(utils.toMontgomerySecret(seed), utils.toMontgomery(publicKey));
  } catch {
    return undefined;
  }
}
