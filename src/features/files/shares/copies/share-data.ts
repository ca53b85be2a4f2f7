/** The content that this node keeps, as one data set for each root: shares, replicas, earlier versions, and pins that no share names. */
import type { CID } from "multiformats/cid";
import type { CoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { type Amount, isNothing, type Lack, nothing } from "../../../../durability/amount.ts";
import {
  type Answerer,
  type Ask,
  type DataSet,
  Obstacle,
  type Snapshot,
} from "../../../../durability/data-set.ts";
import { decodeLack } from "../../../../durability/messages.ts";
import { because, type Reason } from "../../../../durability/reasons.ts";
import { strandedData } from "../../../../durability/stranded-data.ts";
import { expectedFetchers } from "./allocation.ts";
import type { RootRow } from "../blocks/index-rows.ts";
import { ShareAnswers, type ShareAnswersDeps } from "./share-answers.ts";
import type { CatalogEntry, ShareCatalog } from "../share-catalog.ts";
import { encodeQuestion, questionsId } from "./share-questions.ts";

/** Without the block store, it is unknown what only this node has. */
export function unavailableData({ code }: CoterieError): DataSet {
  const names = { id: questionsId, kind: "share", name: "(all)" };
  return { ...strandedData(names, because("noBlockStore", code)), mayAsk: () => true };
}

export class ShareData {
  /** Takes the questions about all roots, so that a member can also say why it has no copy yet. */
  readonly answerer: Answerer;
  readonly #deps: ShareAnswersDeps;
  readonly #answers: ShareAnswers;
  readonly #roots = new Map<string, RootData>();

  constructor(deps: ShareAnswersDeps, onChange: () => void) {
    this.#deps = deps;
    this.#answers = new ShareAnswers(deps);
    this.answerer = {
      id: questionsId,
      mayAsk: () => true,
      answer: (_peer, question, signal) => this.#answers.answer(question, signal),
    };
    for (const { cid, ...row } of deps.blocks.roots()) this.#set(cid, row);
    deps.blocks.onRootChange((cid) => {
      this.#set(cid, deps.blocks.root(cid));
      onChange();
    });
  }

  dataSets(): DataSet[] {
    return [...this.#roots.values()].filter((data) => data.isWanted);
  }

  /** A copy is listed even when damaged, since the rest of it may be only here. */
  #set(cid: CID, row: RootRow | undefined): void {
    const root = cid.toString();
    const isOwn = row?.reasons.some((reason) => reason === "shared" || reason === "pinned");
    const wasComplete = row?.complete || this.#deps.held.has(root);
    if (row !== undefined && (isOwn || (wasComplete && row.reasons.includes("kept"))))
      this.#roots.set(root, new RootData(this.#deps, root, row));
    else this.#roots.delete(root);
  }
}

type KnownHolders = {
  readonly share: CatalogEntry | undefined;
  readonly members: ShareCatalog["members"];
  readonly copies: ReadonlyMap<PeerId, string>;
};

class RootData implements DataSet {
  readonly id: string;
  readonly kind = "share";
  readonly isImmutable = true;
  readonly mayAsk = (): boolean => true;
  readonly answer = (): Promise<never> => Promise.reject(new Obstacle("it takes no questions"));
  readonly #deps: ShareAnswersDeps;
  readonly #catalog: ShareCatalog;
  readonly #self: PeerId;
  readonly #root: string;
  readonly #row: RootRow;
  readonly #urgent = new Set<PeerId>();
  #known: KnownHolders | undefined;

  constructor(deps: ShareAnswersDeps, root: string, row: RootRow) {
    this.id = `share/${root}`;
    this.#deps = deps;
    this.#catalog = deps.catalog;
    this.#self = deps.candidates.self;
    this.#root = root;
    this.#row = row;
  }

  get name(): string {
    return this.#share?.name ?? this.#deps.held.namesOf(this.#root)[0] ?? this.#root;
  }

  get hasFixedHolders(): boolean {
    if (this.#catalog.members.size <= 1) return true;
    return this.#successors.length === 0 && (this.#share?.copiesMin ?? 1) === 1;
  }

  /** False for a version that no name needs, and that waits to be released. */
  get isWanted(): boolean {
    return (
      this.#share !== undefined ||
      this.#successors.length > 0 ||
      this.#row.reasons.includes("pinned")
    );
  }

  /** Pins without a share are not reported, so any member may have one. Withdrawing a report voids the receipt. */
  holders(): ReadonlyMap<PeerId, string> {
    if (this.#successors.length > 0) return this.#holdersOfEarlier();
    const [share, { members }] = [this.#share, this.#catalog];
    if (this.#known?.members === members && this.#known.share === share) return this.#known.copies;
    const expected =
      share === undefined ? members.keys() : expectedFetchers(share, share.holders, members);
    const copies = new Map<PeerId, string>();
    for (const peer of expected) copies.set(peer, share === undefined ? "pinned" : "expected");
    for (const peer of share?.holders ?? []) if (members.has(peer)) copies.set(peer, "reported");
    copies.delete(this.#self);
    this.#known = { share, members, copies };
    return copies;
  }

  changesSince(version: string | undefined): ReadonlyMap<PeerId, Amount> {
    if (version === this.#root) return new Map();
    const author =
      this.#share?.owners.find((owner) => this.holders().get(owner) === "reported") ??
      this.#successors[0]?.owners.find((owner) => this.#hasSuccessors(owner));
    const { bytes, usedAt } = this.#row;
    return new Map([[author ?? this.#self, { items: 1, bytes, oldestAt: usedAt || undefined }]]);
  }

  async snapshot(): Promise<Snapshot> {
    let isConfirmed = false;
    return {
      version: this.#root,
      isEmpty: false,
      withheld: () => (isConfirmed ? nothing : { ...nothing, ...this.#whyNotCopied() }),
      audit: async (ask, peer) => {
        const lack =
          peer !== undefined && this.#hasSuccessors(peer)
            ? await this.#auditSuccessors(ask)
            : await this.#audit(ask, peer !== undefined && this.#urgent.delete(peer));
        isConfirmed ||= isNothing(lack);
        return lack;
      },
      release() {},
    };
  }

  hurry(peer: PeerId): void {
    this.#urgent.add(peer);
  }

  get #share(): CatalogEntry | undefined {
    return this.#catalog.get(this.#root);
  }

  /** The versions that have replaced this one, while it is kept for their sake. */
  get #successors(): CatalogEntry[] {
    return this.#share ? [] : this.#catalog.named(this.#deps.held.namesOf(this.#root));
  }

  /** A member that is away does not count: an earlier version is kept in case it never returns. */
  #hasSuccessors(peer: PeerId): boolean {
    const successors = this.#successors;
    if (successors.length === 0 || this.#catalog.members.get(peer)?.status !== "alive")
      return false;
    return successors.every(({ holders }) => holders.includes(peer));
  }

  #holdersOfEarlier(): ReadonlyMap<PeerId, string> {
    const reported = this.#deps.shares.holders(this.#root);
    const copies = new Map<PeerId, string>();
    for (const peer of this.#catalog.members.keys()) {
      if (this.#hasSuccessors(peer)) copies.set(peer, "replaced");
      else copies.set(peer, reported.includes(peer) ? "reported" : "pinned");
    }
    copies.delete(this.#self);
    return copies;
  }

  async #auditSuccessors(ask: Ask): Promise<Lack> {
    for (const { root, bytes } of this.#successors) {
      const lack = decodeLack(
        await ask(questionsId, encodeQuestion({ root, bytes, isUrgent: false })),
      );
      if (!isNothing(lack)) return lack;
    }
    return nothing;
  }

  async #audit(ask: Ask, isUrgent: boolean): Promise<Lack> {
    const { bytes, usedAt } = this.#row;
    const question = encodeQuestion({ root: this.#root, bytes, isUrgent });
    const lack = decodeLack(await ask(questionsId, question));
    if (isNothing(lack)) return nothing;
    const declined = this.#share === undefined ? 1 : lack.declined;
    return { ...lack, declined, oldestAt: usedAt || undefined };
  }

  #whyNotCopied(): Reason | undefined {
    const share = this.#share;
    if (this.#successors.length > 0) {
      const copies = [...this.holders().values()];
      if (copies.some((copy) => copy !== "pinned")) return undefined;
      return {
        reason: `it is an earlier version, and the latest is out of reach; on another member, run: coterie share pin ${this.#root}`,
      };
    }
    if (share === undefined) return because("onlyPinned");
    if (this.holders().size > 0 || this.#catalog.members.size <= 1) return undefined;
    if (share.copiesMin === 1) return because("oneCopy");
    const others = this.#catalog.members.values().filter(({ peer }) => peer !== this.#self);
    return others.some(({ status }) => status === "alive")
      ? because("noRoom")
      : { reason: "no other member is online" };
  }
}
