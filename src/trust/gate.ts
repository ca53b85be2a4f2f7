/**
 * Decides whether a connection may be used: both sides prove that they are members before anything else is sent. The keys
 * that are judged are those that the handshake authenticated, so the statements of others are of no use to an impostor.
 *
 * The two sides send frames in turn, and each round both send one. In the first, a side presents its grant, or a newcomer its
 * request to join. From the second on, each gives its verdict on the other. A refusal carries the statements on which it
 * rests, and the other side answers with those that the first one lacks. So two members whose knowledge differs agree, and a
 * removed one learns who removed it. It ends when both accept each other, or when a round brought nothing new. There are
 * three ranks, so that takes a few rounds at most.
 *
 * Layout: docs/reference/formats/wire.md, "Gate".
 */
import { badFormat, BinaryReader, BinaryWriter, bytesKey } from "../core/codec.ts";
import { invariant } from "../core/invariant.ts";
import { trustLimits } from "./limits.ts";
import type { Standing } from "./standing.ts";
import {
  answerJoinRequest,
  decodeJoinRequest,
  encodeJoinRequest,
  type JoinRequest,
  type RefusalReason,
} from "./invitation.ts";
import type { Roster } from "./roster.ts";
import {
  decodeGrant,
  decodeStatement,
  type Grant,
  type Issuer,
  ranks,
  type Statement,
  statementHash,
  withIssuers,
} from "./statement.ts";

export type GateDeps = {
  readonly roster: Roster;
  /** Raw public key of this node. */
  readonly self: Uint8Array;
  /** For a node that was invited and has no grant yet, or one that may be void. */
  readonly request: JoinRequest | undefined;
  /** To answer newcomers; undefined unless this node is an admin or owner. */
  readonly issuer: Issuer | undefined;
  readonly nowMs: number;
  /** Called before that many statements and requests are verified. Throws to end the exchange. */
  readonly charge?: (checks: number) => void;
  /** Called before a newcomer is sent its grant, which is valid even if this connection fails. */
  readonly onGrant?: (grant: Grant) => void;
};

export type GateResult =
  | {
      readonly admitted: true;
      /** What the other side knew and this one did not, and the grant that was signed for it. */
      readonly statements: readonly Statement[];
    }
  | {
      readonly admitted: false;
      /** Who refused. */
      readonly by: "self" | "peer";
      readonly reason: RefusalReason;
      /** A newcomer's request that only an admin can answer. */
      readonly asked: JoinRequest | undefined;
      /** What the statements say about the refused side. */
      readonly standing: Standing | undefined;
      /** What both sides have sent. */
      readonly statements: readonly Statement[];
    };

export type GateStep = { readonly send: Uint8Array } | { readonly result: GateResult };

const reasons: readonly RefusalReason[] = [
  "stranger",
  "removed",
  "waiting",
  "asked",
  "revoked",
  "expired",
  "usedUp",
  "unknown",
];
/** First byte of a frame. Larger numbers are refusals, by the index of the reason. */
const verdicts = { none: 0, accepted: 1, refused: 2 } as const;

type Frame = {
  readonly verdict: "none" | "accepted" | RefusalReason;
  readonly request: Uint8Array;
  readonly statements: readonly Uint8Array[];
};

const roundsMax = 5;

/** One side of the exchange on one connection. */
export class GateSession {
  readonly #deps: GateDeps;
  readonly #peer: Uint8Array;
  /** What both sides have sent, by hash. */
  readonly #exchanged = new Map<string, Statement>();
  #asked: JoinRequest | undefined;
  #hasGrant = false;
  #round = 0;
  #verdict: Frame["verdict"] = "none";
  #sentNews = false;

  /** `peer` is the public key that the handshake authenticated. */
  constructor(deps: GateDeps, peer: Uint8Array) {
    this.#deps = deps;
    this.#peer = peer;
  }

  /** The first frame. */
  start(): Uint8Array {
    const { roster, self, request } = this.#deps;
    const proof = roster.proofOf(self);
    return this.#send({
      verdict: "none",
      request: request === undefined ? noBytes : encodeJoinRequest(request),
      statements: proof === undefined ? [] : [proof],
    });
  }

  /** Takes the other side's frame of this round. Throws `BAD_FORMAT`. */
  receive(bytes: Uint8Array): GateStep {
    const frame = decodeFrame(bytes);
    const isFirst = this.#round === 0;
    if (isFirst !== (frame.verdict === "none")) badFormat("a verdict at the wrong time");
    const hasNews = this.#read(frame, isFirst);
    if (!isFirst) {
      if (this.#verdict === "accepted" && frame.verdict === "accepted") return this.#admitted();
      const isOver = this.#round >= roundsMax || !(hasNews || this.#sentNews);
      if (isOver) return { result: this.#refused(frame.verdict) };
    }
    this.#round++;
    return { send: this.#judge(frame.verdict) };
  }

  /** Reads statements only from those who proved in the first round that they were members once. */
  #read({ request, statements }: Frame, isFirst: boolean): boolean {
    const { roster, charge } = this.#deps;
    const { network } = roster;
    if (isFirst && statements.length > 1) badFormat("one grant proves membership");
    if (!isFirst && statements.length > 0 && !this.#hasGrant) badFormat("statements of a stranger");
    const hasRequest = isFirst && request.length > 0;
    const known = statements.map((encoded) => roster.get(statementHash(encoded)));
    charge?.(known.filter((one) => one === undefined).length + Number(hasRequest));
    if (hasRequest) this.#asked = decodeJoinRequest(request, network, this.#peer);
    const before = this.#exchanged.size;
    for (const [index, encoded] of statements.entries()) {
      const statement = known[index] ?? (isFirst ? decodeGrant : decodeStatement)(encoded, network);
      if (isFirst) {
        if (statement.kind !== "grant") badFormat("not a grant");
        if (bytesKey(statement.subject) !== bytesKey(this.#peer)) badFormat("the grant of another");
        this.#hasGrant = true;
      }
      this.#remember(statement);
    }
    return this.#exchanged.size > before;
  }

  #remember(statement: Statement): void {
    for (const one of withIssuers(statement)) this.#exchanged.set(bytesKey(one.hash), one);
  }

  #judge(theirVerdict: Frame["verdict"]): Uint8Array {
    const { roster, issuer, nowMs, onGrant } = this.#deps;
    const standing = roster.standingWith(this.#peer, [...this.#exchanged.values()]);
    let grant: Grant | undefined;
    if (standing?.kind === "member") {
      this.#verdict = "accepted";
      grant = standing.grant;
    } else if (this.#asked !== undefined) {
      const answer = answerJoinRequest(roster, issuer, this.#asked, { subject: this.#peer, nowMs });
      this.#verdict = typeof answer === "string" ? answer : "accepted";
      grant = typeof answer === "string" ? undefined : answer;
      if (grant !== undefined) onGrant?.(grant);
    } else this.#verdict = standing?.kind ?? "stranger";
    const isDisputed = this.#verdict !== "accepted" || !["none", "accepted"].includes(theirVerdict);
    const basis = isDisputed && this.#hasGrant ? basisOf(roster.statements) : [];
    const statements = grant === undefined ? basis : [grant, ...basis];
    return this.#send({ verdict: this.#verdict, request: noBytes, statements });
  }

  /** Sends what neither side has sent before, as much as fits. */
  #send({
    verdict,
    request,
    statements,
  }: Omit<Frame, "statements"> & { readonly statements: readonly Statement[] }): Uint8Array {
    const sent: Uint8Array[] = [];
    let bytes = 0;
    for (const statement of statements) {
      if (this.#exchanged.has(bytesKey(statement.hash))) continue;
      bytes += statement.encoded.length;
      if (bytes > trustLimits.gateStatementsBytesMax) break;
      sent.push(statement.encoded);
      this.#remember(statement);
    }
    this.#sentNews = sent.length > 0;
    return encodeFrame({ verdict, request, statements: sent });
  }

  #admitted(): GateStep {
    const { roster } = this.#deps;
    const statements = [...this.#exchanged.values()].filter(({ hash }) => !roster.has(hash));
    invariant(
      [...roster.about(this.#peer), ...statements].some(
        ({ kind, subject }) => kind === "grant" && bytesKey(subject) === bytesKey(this.#peer),
      ),
      "an admitted peer has a grant for its own key",
    );
    return { result: { admitted: true, statements } };
  }

  #refused(theirVerdict: Frame["verdict"]): GateResult {
    const { roster, self } = this.#deps;
    const isMine = this.#verdict !== "accepted";
    const verdict = isMine ? this.#verdict : theirVerdict;
    const reason = verdict === "none" || verdict === "accepted" ? "stranger" : verdict;
    const statements = [...this.#exchanged.values()];
    return {
      admitted: false,
      by: isMine ? "self" : "peer",
      reason,
      asked: reason === "asked" ? this.#asked : undefined,
      standing: roster.standingWith(isMine ? this.#peer : self, statements),
      statements,
    };
  }
}

const noBytes = new Uint8Array(0);

/** Statements that can decide about others: removals, and grants of ranks that sign; the highest issuers first. */
function basisOf(statements: Iterable<Statement>): Statement[] {
  return [...statements]
    .filter((one) => one.kind === "removal" || (one.kind === "grant" && one.rank > ranks.member))
    .toSorted((a, b) => b.issuerRank - a.issuerRank);
}

function encodeFrame({ verdict, request, statements }: Frame): Uint8Array {
  const out = new BinaryWriter();
  if (verdict === "none" || verdict === "accepted") out.u8(verdicts[verdict]);
  else out.u8(verdicts.refused + reasons.indexOf(verdict));
  out.prefixed(request);
  for (const statement of statements) out.prefixed(statement);
  return out.finish();
}

function decodeFrame(bytes: Uint8Array): Frame {
  const reader = new BinaryReader(bytes);
  const code = reader.u8();
  const verdict =
    code === verdicts.none
      ? "none"
      : code === verdicts.accepted
        ? "accepted"
        : (reasons[code - verdicts.refused] ?? badFormat("unknown verdict"));
  const request = reader.prefixed(trustLimits.grantBytesMax);
  const statements: Uint8Array[] = [];
  while (reader.remaining > 0) {
    if (statements.length === trustLimits.gateStatementsMax) badFormat("too many statements");
    statements.push(reader.prefixed(trustLimits.gateStatementsBytesMax));
  }
  return { verdict, request, statements };
}
