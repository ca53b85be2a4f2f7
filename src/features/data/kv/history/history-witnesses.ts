/**
 * Asks connected members for versions that an undo would skip. An entry names only the predecessor that its author knew, so a write from
 * the other side of a partition can be replaced without a trace here.
 */
import { withDeadline } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { findHeld, privateName } from "../../../framework/namespace-resolver.ts";
import { versionQuestionsMax } from "../../../safety/sync/limits.ts";
import { type AskVersions, versionAsker } from "../../../safety/sync/version-questions.ts";
import { leftAlone, type Undo } from "./history.ts";
import { kvLimits } from "../limits.ts";

/** `member` names the witness, unless that is this node. */
export type CheckedUndo = Undo & { readonly member?: string };

export class Witnesses {
  readonly #context: FeatureContext;
  readonly #ask: AskVersions;

  constructor(context: FeatureContext) {
    this.#context = context;
    this.#ask = versionAsker(context);
  }

  /** Turns the plans that a member contradicts into `unknown`. Members that do not answer are passed over, so that it works offline. */
  async check(ns: string, plans: readonly Undo[], signal: AbortSignal): Promise<CheckedUndo[]> {
    const { clock, log, members, net } = this.#context;
    const held = ns.startsWith("@") ? findHeld(this.#context, privateName(ns)).held : undefined;
    const peers = (held?.sync.neighbours ?? net.connected())
      .filter((peer) => !members.isUntrusted(peer))
      .slice(0, kvLimits.undoWitnessesMax);
    const contradicted = new Map<string, PeerId>();
    const askAll = async (peer: PeerId): Promise<void> => {
      const open = plans.flatMap(({ key, span }) => (span ? { key, span } : []));
      try {
        while (open.length > 0) {
          const some = open.splice(0, versionQuestionsMax);
          const keys = await withDeadline(clock, kvLimits.undoAnswerMs, signal, (inTime) =>
            this.#ask(peer, held ? `@${held.id}` : ns, some, inTime),
          );
          for (const key of keys) contradicted.set(key, peer);
        }
      } catch (error) {
        signal.throwIfAborted();
        log.debug("a member did not check an undo", {
          peer,
          reason: toCoterieError(error).message,
        });
      }
    };
    await Promise.all(peers.map(askAll));
    const named = (plan: Undo): CheckedUndo => {
      const { witness = net.self } = plan;
      if (witness === net.self) return plan;
      return { ...plan, member: members.metadata(witness)?.name ?? witness };
    };
    return plans.map((plan) => {
      const witness = contradicted.get(plan.key);
      return named(witness === undefined ? plan : leftAlone(plan, witness));
    });
  }
}
