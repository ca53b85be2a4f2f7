/** Runs both sides of reconciliation/directory/handover.ts: it asks each untrusted neighbour, and erases what has been released here. */
import { BackgroundTask } from "../../../core/background-task.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { MemberCalls, PeerId } from "../../../core/ports.ts";
import { handoverBytesMax } from "../../../reconciliation/directory/handover.ts";
import { leftoversOf } from "../../../reconciliation/directory/leftovers.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";

/** What a member holds that this node has not taken, and why the last attempt failed. */
export type Untaken = { readonly entries: number; readonly reason?: string };

const protocol = {
  purpose: "/coterie/handover/1.0.0",
  framing: { bytesMax: handoverBytesMax },
};
const retryMs = 2_000;
const refusedRetryMs = 30_000;
/** The caller gets its answer before the restart. */
const drainMs = 2_000;

export class Handovers {
  readonly untaken = new Map<PeerId, Untaken>();
  readonly #context: FeatureContext;
  readonly #calls: MemberCalls;
  readonly #task: BackgroundTask;
  readonly #stopServing: () => void;
  /** The neighbours that have had nothing to hand over since they connected. */
  readonly #settled = new Set<PeerId>();

  constructor(context: FeatureContext) {
    this.#context = context;
    const { admission, members, node } = context;
    this.#calls = memberCalls(context, protocol);
    this.#task = new BackgroundTask(context, {
      failure: "could not ask the untrusted members",
      work: (signal) => this.#askAll(signal),
    });
    this.#stopServing = this.#calls.serve(async (_peer, request) => {
      const wasHeld = leftoversOf(context.store).stage === "held";
      const answer = await node.sync.handover.answer(request);
      if (wasHeld) this.eraseIfReleased();
      return answer;
    });
    const onChange = (peers: readonly PeerId[]): void => {
      for (const peer of peers) if (!members.isConnected(peer)) this.#settled.delete(peer);
      if (admission.roster.knowsUntrusted) this.#task.within(0);
    };
    members.onChange(onChange);
    onChange([]);
  }

  /** Only a start can replace the store. Returns false if the user has to restart the node. */
  eraseIfReleased(): boolean {
    const { clock, daemon, log, store } = this.#context;
    if (daemon.canRestart !== true || leftoversOf(store).stage !== "released") return false;
    const fail = (error: unknown): void =>
      log.warn("could not restart to erase user data", { reason: toCoterieError(error).message });
    clock.after(drainMs / 4, () => void daemon.restart(drainMs).catch(fail));
    return true;
  }

  async stop(): Promise<void> {
    this.#stopServing();
    await this.#task.stop();
  }

  async #askAll(signal: AbortSignal): Promise<void> {
    const { members, net, state } = this.#context;
    const isOpen = (peer: PeerId): boolean => members.isUntrusted(peer) && !this.#settled.has(peer);
    for (const peer of state.isUntrusted ? [] : net.connected().filter(isOpen)) {
      try {
        await this.#takeFrom(peer, signal);
        this.#settled.add(peer);
      } catch (thrown) {
        const { code, message: reason } = toCoterieError(thrown);
        const known = this.untaken.get(peer);
        if (known !== undefined) this.untaken.set(peer, { ...known, reason });
        this.#task.backOff(code === "CONFLICT" ? refusedRetryMs : retryMs);
      }
    }
  }

  async #takeFrom(peer: PeerId, signal: AbortSignal): Promise<void> {
    const { log, node } = this.#context;
    const offer = await node.sync.handover.ask(this.#calls, peer, signal);
    const { entries } = offer;
    if (entries > 0) {
      this.untaken.set(peer, { ...this.untaken.get(peer), entries });
      await node.sync.handover.take(this.#calls, peer, offer, signal);
      log.info("took the user data that an untrusted member still had", { peer, entries });
    }
    this.untaken.delete(peer);
  }
}
