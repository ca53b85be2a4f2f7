/** The body of a `PATCH` of a record: JSON values as they were written, and bytes as base64. */
import { type Static, Type } from "typebox";
import { CoterieError } from "../../../core/errors.ts";
import {
  type JsonProperty,
  sliceProperties,
  valueFromBase64,
  valueFromJson,
} from "../../../core/value.ts";
import { type FieldChange, fieldNameProblem } from "../../../crdt/record.ts";

export const RecordChange = Type.Object(
  {
    set: Type.Optional(
      Type.Record(Type.String(), Type.Unknown(), { description: "fields with their values" }),
    ),
    setBase64: Type.Optional(
      Type.Record(Type.String(), Type.String(), { description: "fields whose values are bytes" }),
    ),
    unset: Type.Optional(Type.Array(Type.String(), { description: "fields to remove" })),
  },
  { title: "RecordChange", additionalProperties: false },
);
export type RecordChange = Static<typeof RecordChange>;

/**
 * Returns the changes in a `RecordChange`; `text` is its JSON, already validated against the schema. Throws `BAD_REQUEST`,
 * `BAD_FORMAT`, `BAD_VALUE` or `TOO_LARGE`.
 */
export function parseChanges({
  value,
  text,
}: {
  value: RecordChange;
  text: string;
}): FieldChange[] {
  const parts = sliceProperties(text);
  const fieldsIn = (part: keyof RecordChange): JsonProperty[] => {
    const found = parts.find(({ name }) => name === part);
    return found === undefined ? [] : sliceProperties(text, found.from);
  };
  const changes: FieldChange[] = [
    ...fieldsIn("set").map(({ name, from, to }) => {
      return { name, value: valueFromJson(text.slice(from, to)) };
    }),
    ...fieldsIn("setBase64").map(({ name, from, to }) => {
      return { name, value: valueFromBase64(JSON.parse(text.slice(from, to))) };
    }),
    ...(value.unset ?? []).map((name) => ({ name, value: undefined })),
  ];
  if (changes.length === 0) throw new CoterieError("BAD_REQUEST", "no fields to set or remove");
  const names = new Set<string>();
  for (const { name } of changes) {
    const problem = fieldNameProblem(name);
    if (problem !== undefined) throw new CoterieError("BAD_REQUEST", problem);
    if (names.has(name)) {
      const what = `the field ${JSON.stringify(name)} appears twice`;
      throw new CoterieError("BAD_REQUEST", what);
    }
    names.add(name);
  }
  return changes;
}
