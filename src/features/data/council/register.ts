/** The registers of a council, and the ballots that order the proposals for them. */
import { type Static, Type } from "typebox";
import { encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { councilLimits } from "./limits.ts";

export const Register = Type.Object({
  /**
   * Grows with each change, also after a deletion. Without a value it says only that the next version is larger, since voters that have
   * forgotten the register know no better.
   */
  version: Type.Integer({ minimum: 0 }),
  /** null if it was deleted or never written. */
  value: Type.Union([Type.String({ maxLength: councilLimits.valueBytesMax }), Type.Null()]),
  /** Ids of the last changes, the latest first. A proposer finds out by them whether its own change took effect. */
  changes: Type.Array(Type.String({ maxLength: 32 }), {
    maxItems: councilLimits.changesRemembered,
  }),
});
export type Register = Static<typeof Register>;

/**
 * Ballots are text that sorts in their order: a counter in 12 hexadecimal digits, and a random id, so that no two proposals have the
 * same. The empty text is smaller than all.
 */
export const Ballot = Type.String({ pattern: "^(?:[0-9a-f]{12}-[0-9a-f]{16})?$" });
export type Ballot = string;

const counterDigits = 12;
export const counterMax = 16 ** counterDigits - 2;

export function counterOf(ballot: Ballot): number {
  return ballot === "" ? 0 : Number.parseInt(ballot.slice(0, counterDigits), 16);
}

export function ballotOf(counter: number, id: string): Ballot {
  return `${counter.toString(16).padStart(counterDigits, "0")}-${id}`;
}

/** The ballot that voters promise to the proposer along with their acceptance. */
export function nextBallot(ballot: Ballot): Ballot {
  return ballotOf(counterOf(ballot) + 1, ballot.slice(counterDigits + 1));
}

/** The register of the council's own voters. Users cannot name it. */
export const votersKey = "";

/** Of the registers that hold the waiters for a lease. */
export const queuePrefix = "queue/";

/** Voters of all releases refuse a new register with this message, and the protocol has no error codes. */
export const fullMessage = (registers: number): string => `the council has ${registers} registers`;
export const isFullMessage = (text: string): boolean =>
  /^the council has \d+ registers$/.test(text);

export const fullAdvice =
  "delete registers with `coterie cas del`, and start all voters: deleted registers and ended leases are freed only while all are on";

/** Throws `BAD_KEY` for a name that voters would refuse. */
export function registerKey(kind: "key" | "lease" | "queue", name: string): string {
  const key = `${kind}/${name}`;
  const bytes = encodeUtf8(key).length;
  if (bytes <= councilLimits.keyBytesMax) return key;
  const most = councilLimits.keyBytesMax - (bytes - encodeUtf8(name).length);
  throw new CoterieError("BAD_KEY", `names in councils must be at most ${most} bytes`);
}
