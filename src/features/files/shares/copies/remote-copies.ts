/** The checks of other members' copies that `drop-copy.ts` combines. A member that does not answer fails them. */
import { withDeadline } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Clock, Log, PeerId, Random } from "../../../../core/ports.ts";
import { isNothing } from "../../../../durability/amount.ts";
import type { Ask } from "../../../../durability/data-set.ts";
import { decodeLack } from "../../../../durability/messages.ts";
import type { AllocationCandidates } from "./allocation.ts";
import { parseRootCid } from "../../transfer/cid.ts";
import { fileLimits, transferMs } from "../limits.ts";
import { askToRead, readTokenBytes } from "./read-requests.ts";
import type { CatalogEntry, ShareCatalog } from "../share-catalog.ts";
import { encodeQuestion, questionsId } from "./share-questions.ts";
import type { DagFetcher } from "../../transfer/transfer.ts";

export type RemoteCopiesDeps = {
  readonly catalog: ShareCatalog;
  readonly candidates: Pick<AllocationCandidates, "self">;
  readonly fetcher: Pick<DagFetcher, "probe">;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  askerOf(peer: PeerId, signal: AbortSignal): Ask;
};

type Content = Pick<CatalogEntry, "root" | "bytes">;

export class RemoteCopies {
  readonly #deps: RemoteCopiesDeps;

  constructor(deps: RemoteCopiesDeps) {
    this.#deps = deps;
  }

  /** The other members that report a copy, and are alive. */
  holdersOf({ root }: Content): PeerId[] {
    const { candidates, catalog } = this.#deps;
    return (catalog.get(root)?.holders ?? []).filter(
      (peer) => peer !== candidates.self && catalog.members.get(peer)?.status === "alive",
    );
  }

  /** Returns the members that know of no damage to their copy, and are not about to drop it. */
  async audit(share: Content, peers: readonly PeerId[], signal: AbortSignal): Promise<PeerId[]> {
    const question = encodeQuestion({ ...share, isUrgent: false });
    const confirms = (peer: PeerId): Promise<boolean> =>
      this.#passes(peer, fileLimits.probeMs, signal, async (inner) =>
        isNothing(decodeLack(await this.#deps.askerOf(peer, inner)(questionsId, question))),
      );
    const confirmed = await Promise.all(peers.map(confirms));
    return peers.filter((_peer, index) => confirmed[index]);
  }

  /** True if every block of the member's copy was read after this call, and matched its CID. */
  async isIntact(share: Content, peer: PeerId, signal: AbortSignal): Promise<boolean> {
    const { probeMs, proofMs } = fileLimits;
    const sends = async (inner: AbortSignal): Promise<boolean> =>
      (await this.#deps.fetcher.probe(parseRootCid(share.root), peer, inner)).copy === "present";
    // The result of a read is only the member's word, so it has to send random blocks as well.
    if (!(await this.#passes(peer, probeMs, signal, sends))) return false;
    const readMs = proofMs + transferMs(share.bytes);
    return this.#passes(peer, readMs, signal, (inner) => this.#reads(share, peer, inner));
  }

  async #reads(share: Content, peer: PeerId, signal: AbortSignal): Promise<boolean> {
    const { askerOf, clock, random } = this.#deps;
    const token = random.bytes(readTokenBytes);
    let failures = 0;
    while (this.holdersOf(share).includes(peer)) {
      try {
        const result = await askToRead(askerOf(peer, signal), share.root, token);
        if (result !== "reading") return result === "intact";
        failures = 0;
      } catch (error) {
        // One lost question must not waste a long read.
        if (++failures >= fileLimits.probeTriesMax) throw error;
      }
      await clock.sleep(fileLimits.readPollMs, signal);
    }
    return false;
  }

  async #passes(
    peer: PeerId,
    withinMs: number,
    signal: AbortSignal,
    check: (signal: AbortSignal) => Promise<boolean>,
  ): Promise<boolean> {
    const { clock, log } = this.#deps;
    try {
      return await withDeadline(clock, withinMs, signal, check);
    } catch (error) {
      log.debug("could not check a copy", { peer, code: toCoterieError(error).code });
      return false;
    }
  }
}
