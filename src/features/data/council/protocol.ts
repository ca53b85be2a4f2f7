/** What members ask voters, and the answers, as lines of JSON on a bulk channel. Layout: docs/reference/formats/wire.md, "Councils". */
import { type Static, Type } from "typebox";
import { Floor, ListedRegisters, VoterAction, VoterState } from "./voting/acceptor.ts";
import { councilLimits } from "./limits.ts";
import { Voter, VoterSet } from "./voters.ts";

export const councilPurpose = "/coterie/council/1.0.0";
/** Tells a member that it may be the turn of its waiter for a lease. The request is the waiter's id. */
export const wakeProtocol = { purpose: "/coterie/lease-wake/1.0.0", since: "0.10.0" };

const Key = Type.String({ maxLength: councilLimits.keyBytesMax });

/** What the proposer assumes. The voter answers only if it is so. */
const assumed = {
  epoch: Type.Integer({ minimum: 1 }),
  voter: Voter.properties.store,
  /** The stamp of the voter's latest vote that the proposer has seen. */
  votedAt: Type.Optional(Type.Integer({ minimum: 0 })),
  /** A recovery reads what the voter holds, in any epoch, even if it no longer votes. */
  salvage: Type.Optional(Type.Boolean()),
};

/** The questions, and for each the shape of its answer. */
export const questions = {
  register: {
    question: Type.Object({ ...assumed, key: Key, action: VoterAction }),
    answer: VoterState,
  },
  /** Asks for the keys of registers that begin with `prefix`, in order, or for up to so many `registers`. */
  list: {
    question: Type.Object({
      ...assumed,
      prefix: Key,
      after: Key,
      registers: Type.Optional(Type.Integer({ minimum: 1 })),
    }),
    answer: Type.Union([Type.Array(Key, { maxItems: councilLimits.keysListed }), ListedRegisters]),
  },
  /** Asks a member to be a voter. For admins and owners, as the next one. */
  join: { question: Type.Object({ epoch: Type.Optional(assumed.epoch) }), answer: Voter },
  /** Tells a voter the voters that were decided on. */
  install: {
    question: Type.Object({ voters: VoterSet, floor: Floor }),
    answer: Floor,
  },
} as const;
export type QuestionKind = keyof typeof questions;
export type Question<Kind extends QuestionKind> = Static<(typeof questions)[Kind]["question"]>;
export type Answer<Kind extends QuestionKind> = Static<(typeof questions)[Kind]["answer"]>;

export const QuestionLine = Type.Object({
  id: Type.Integer({ minimum: 0 }),
  council: Type.String({ pattern: "^[0-9a-f]{32}$" }),
  kind: Type.Enum(Object.keys(questions) as QuestionKind[]),
  question: Type.Unknown(),
});

export const AnswerLine = Type.Object({
  id: Type.Integer({ minimum: 0 }),
  answer: Type.Optional(Type.Unknown()),
  error: Type.Optional(Type.String({ maxLength: 1_024 })),
  /** With an error: the voters of a later epoch than that of the question. */
  voters: Type.Optional(VoterSet),
});
export type AnswerLine = Static<typeof AnswerLine>;
