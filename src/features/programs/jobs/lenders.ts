/**
 * The members that accept jobs. Each says so in `members/<peer id>/lending` of namespace `sys`, which only that member can write.
 * So submitters need not ask all members of a large network.
 */
import { encodeUtf8 } from "../../../core/codec.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { memberKey } from "../../../membership/metadata.ts";
import { getRegister, registerEntry, registerKeys } from "../../../crdt/register.ts";
import type { FeatureContext } from "../../framework/feature.ts";

const namespace = "sys";

export class Lenders {
  readonly #context: FeatureContext;
  readonly #peers = new Set<PeerId>();

  constructor(context: FeatureContext) {
    this.#context = context;
    const { node, state } = context;
    this.#read(registerKeys(state, namespace, memberKey("")));
    node.onChange((changed) => this.#read(changed.map(({ key }) => key)), namespace);
  }

  /** Members that are there and have not withdrawn it. */
  list(): PeerId[] {
    const { members, node } = this.#context;
    return [...this.#peers].filter(
      (peer) => members.isPresent(peer) && !members.isHidden(peer) && node.isClear(peer),
    );
  }

  /** Says whether this node accepts jobs. A failed write is repeated at the next call. */
  async publish(isLending: boolean): Promise<void> {
    const { log, net, node } = this.#context;
    if (this.includesSelf === isLending) return;
    const value = isLending ? ({ kind: "json", bytes: encodeUtf8("{}") } as const) : undefined;
    try {
      await node.write(namespace, [registerEntry(lendingKey(net.self), value)]);
    } catch (error) {
      const { message: reason } = toCoterieError(error);
      log.debug("could not announce the resources offered to jobs", { reason });
    }
  }

  /** Whether the members take this node for a lender. */
  get includesSelf(): boolean {
    return this.#peers.has(this.#context.net.self);
  }

  #read(keys: Iterable<string>): void {
    for (const key of keys) {
      const [, peer] = /^members\/([^/]+)\/lending$/.exec(key) ?? [];
      if (peer === undefined) continue;
      if (getRegister(this.#context.state, namespace, key) === undefined) this.#peers.delete(peer);
      else this.#peers.add(peer);
    }
  }
}

function lendingKey(peer: PeerId): string {
  return `${memberKey(peer)}/lending`;
}
