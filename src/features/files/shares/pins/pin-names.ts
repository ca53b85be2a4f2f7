/**
 * Finds the names of pins that a release before 0.6.0 made. It recorded none, and the state forgets a
 * replaced version. But the members that shared or got that version remember its name.
 */
import { BinaryReader, BinaryWriter, decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { Answerer } from "../../../../durability/data-set.ts";
import type { RemoteCopiesDeps } from "../copies/remote-copies.ts";
import type { ShareProtection } from "../share-protection.ts";
import { readRoot } from "../copies/share-questions.ts";
import type { ShareState } from "../share-state.ts";
import type { Pins } from "./pins.ts";

type PinNamesDeps = Pick<RemoteCopiesDeps, "askerOf" | "candidates" | "catalog" | "log"> & {
  readonly pins: Pins;
  readonly protection: ShareProtection;
  readonly shares: ShareState;
};

export class PinNames implements Answerer {
  readonly id = "share-names";
  readonly mayAsk = (): boolean => true;
  readonly #deps: PinNamesDeps;
  /** The members that have answered for all pins since the start. */
  readonly #asked = new Set<PeerId>();

  constructor(deps: PinNamesDeps) {
    this.#deps = deps;
  }

  async answer(_peer: PeerId, question: Uint8Array): Promise<Uint8Array> {
    const root = readRoot(new BinaryReader(question));
    return encodeUtf8(this.#sharedName(this.#deps.protection.knownNames().get(root)) ?? "");
  }

  /** Rounds must not overlap. */
  async round(signal: AbortSignal): Promise<void> {
    const { candidates, catalog, log } = this.#deps;
    for (const { peer, status } of catalog.members.values()) {
      if (peer === candidates.self || status !== "alive" || this.#asked.has(peer)) continue;
      try {
        await this.#ask(peer, signal);
        this.#asked.add(peer);
      } catch (error) {
        signal.throwIfAborted();
        log.debug("could not ask for the name of a pin", {
          peer,
          code: toCoterieError(error).code,
        });
      }
    }
  }

  async #ask(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { askerOf, pins } = this.#deps;
    for (const root of pins.withUnknownName()) {
      const question = new BinaryWriter().prefixedText(root).finish();
      const name = this.#sharedName(decodeUtf8(await askerOf(peer, signal)(this.id, question)));
      if (name !== undefined) await pins.setName(root, name);
    }
  }

  /** Undefined unless a share has this name now. */
  #sharedName(name: string | undefined): string | undefined {
    return name ? this.#deps.shares.get(name)[0]?.name : undefined;
  }
}
