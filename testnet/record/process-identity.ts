import { type Static, Type } from "typebox";

/** On record; see `process.ts`. */
export const ProcessIdentity = Type.Object({
  pid: Type.Integer({ minimum: 2 }),
  startedAt: Type.String({ minLength: 1 }),
  /** What it has started belongs to it: see `membersOf`. */
  leadsGroup: Type.Optional(Type.Literal(true)),
});
export type ProcessIdentity = Readonly<Static<typeof ProcessIdentity>>;
