/** Parts of the schemas of events about keys of all types. */
import { type Static, Type } from "typebox";
import { WrittenValue } from "../../../api/schema.ts";
import type { KeySelection } from "../../../crdt/key-events.ts";
import { kvLimits } from "./limits.ts";

export const ExpiresAt = Type.Optional(
  Type.Integer({ description: "when a value with a lifetime expires, Unix ms" }),
);

/**
 * Unless `deleted`, a register has `value` or `valueBase64`, a multi-value key has `values`, a record has `fields` by name, and a counter has `value` as
 * text. For a set, `set` and `element` are the parts of `key`. Logs and documents are shown without their content.
 */
export const keyProperties = {
  namespace: Type.String(),
  type: Type.String(),
  key: Type.String(),
  deleted: Type.Boolean(),
  value: Type.Optional(Type.Unknown()),
  valueBase64: Type.Optional(Type.String()),
  expiresAt: ExpiresAt,
  values: Type.Optional(Type.Array(WrittenValue)),
  fields: Type.Optional(Type.Record(Type.String(), WrittenValue)),
  set: Type.Optional(Type.String()),
  element: Type.Optional(Type.String()),
};

export const SelectionQuery = Type.Object(
  {
    prefix: Type.Optional(Type.String()),
    types: Type.Optional(
      Type.String({ maxLength: 256, description: "such as register,multi; all when absent" }),
    ),
  },
  { additionalProperties: false },
);

export function selectionOf({ prefix = "", types }: Static<typeof SelectionQuery>): KeySelection {
  return { prefix, types: types === undefined ? undefined : new Set(types.split(",")) };
}

export const TtlMs = Type.Integer({
  minimum: 1,
  maximum: kvLimits.lifetimeMsMax,
  description: "the value expires after this time; only in public namespaces",
});
