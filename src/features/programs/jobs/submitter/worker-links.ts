/** Channels to the workers of this node's jobs. A lost one is opened again; then the worker says how the jobs are. */
import { encodeJsonLine, readJsonLines } from "../../../../api/json-lines.ts";
import { withDeadline } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { BulkChannel, PeerId } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { jobLimits } from "../limits.ts";
import type { LocalWorker } from "../worker/local-worker.ts";
import { jobsPurpose, type SubmitterLine, WorkerLine } from "../protocol.ts";

type WorkerLinksDeps = Pick<FeatureContext, "clock" | "log" | "net" | "node"> & {
  readonly localWorker: Pick<LocalWorker, "connect">;
  onLine(peer: PeerId, line: WorkerLine): void;
  onLost(peer: PeerId): void;
};

type Link = { send(line: SubmitterLine): void; close(): void };

export class WorkerLinks {
  readonly #deps: WorkerLinksDeps;
  readonly #links = new Map<PeerId, Link>();
  /** Members to which a channel is being opened, or could not be opened a moment ago. */
  readonly #opening = new Set<PeerId>();

  constructor(deps: WorkerLinksDeps) {
    this.#deps = deps;
  }

  isConnected(peer: PeerId): boolean {
    return this.#links.has(peer);
  }

  /** Opens what is missing, and closes what is not wanted any more. */
  connect(peers: ReadonlySet<PeerId>): void {
    for (const [peer, link] of this.#links) if (!peers.has(peer)) link.close();
    for (const peer of peers) {
      if (this.#links.has(peer) || this.#opening.has(peer)) continue;
      if (peer === this.#deps.net.self) this.#openLocal(peer);
      else void this.#open(peer);
    }
  }

  /** What is sent to a worker that is not connected is lost. Its next list tells what it missed. */
  send(peer: PeerId, line: SubmitterLine): boolean {
    const link = this.#links.get(peer);
    link?.send(line);
    return link !== undefined;
  }

  stop(): void {
    for (const link of this.#links.values()) link.close();
  }

  #openLocal(peer: PeerId): void {
    const { localWorker, onLine } = this.#deps;
    const session = localWorker.connect(peer, (line) => {
      // as if it came over the network: in order, and not within the call that caused it
      queueMicrotask(() => this.#links.has(peer) && onLine(peer, line));
    });
    this.#add(peer, { send: session.receive, close: () => this.#remove(peer, session.close) });
  }

  async #open(peer: PeerId): Promise<void> {
    const { clock, log, net, onLine } = this.#deps;
    this.#opening.add(peer);
    try {
      const channel = await withDeadline(clock, jobLimits.connectMs, undefined, (inTime) =>
        net.bulk.open(peer, jobsPurpose, inTime, "libp2p"),
      );
      this.#add(peer, {
        send: (line) => this.#write(channel, line),
        close: () => void channel.end().catch(() => undefined), // it is lost already
      });
      for await (const line of readJsonLines(channel.chunks, WorkerLine, jobLimits.lineBytesMax)) {
        onLine(peer, line);
      }
      await channel.end();
    } catch (thrown) {
      const { code, message: reason } = toCoterieError(thrown);
      log.debug("lost the connection to a worker", { peer, code, reason });
      if (code === "BAD_FORMAT") this.#deps.node.penalize(peer, { code, reason });
    } finally {
      this.#remove(peer, () => undefined);
      clock.after(jobLimits.checkMs, () => void this.#opening.delete(peer));
    }
  }

  #write(channel: BulkChannel, line: SubmitterLine): void {
    channel.write(encodeJsonLine(line)).catch((error: unknown) => {
      channel.abort(toCoterieError(error)); // it is opened again
    });
  }

  #add(peer: PeerId, link: Link): void {
    this.#links.set(peer, link);
    link.send({ list: true });
  }

  #remove(peer: PeerId, close: () => void): void {
    close();
    if (this.#links.delete(peer)) this.#deps.onLost(peer);
  }
}
