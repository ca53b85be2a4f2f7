/** The consistency models that transactions can be checked against. */
import { escapeText } from "../../../../src/cli/format.ts";
import { CoterieError } from "../../../../src/core/errors.ts";

/** Each model forbids all that the ones before it forbid. */
export const consistencyModelNames = [
  "read-uncommitted",
  "read-committed",
  "snapshot-isolation",
  "serializable",
  "strict-serializable",
] as const;

export type ConsistencyModel = (typeof consistencyModelNames)[number];

/** Elle accepts these names too. */
const aliases = new Map<string, ConsistencyModel>([
  ["pl-1", "read-uncommitted"],
  ["pl-2", "read-committed"],
  ["pl-si", "snapshot-isolation"],
  ["pl-3", "serializable"],
  ["conflict-serializable", "serializable"],
  ["pl-ss", "strict-serializable"],
  ["strong-serializable", "strict-serializable"],
]);

/** Parses comma-separated names. Throws `USAGE` for a model that cannot be checked. */
export function parseConsistencyModels(text: string): ConsistencyModel[] {
  return text.split(",").map((part) => {
    const name = part.trim().toLowerCase();
    const model = aliases.get(name) ?? consistencyModelNames.find((known) => known === name);
    if (model !== undefined) return model;
    throw new CoterieError(
      "USAGE",
      `the consistency model "${escapeText(part.trim())}" is not supported`,
      {
        hint: `use one of ${consistencyModelNames.join(", ")}`,
      },
    );
  });
}

/** As `parseConsistencyModels`, for the library's option: a name, a list, or nothing. */
export function consistencyModelsOf(
  given: string | readonly string[] = [],
): ConsistencyModel[] | undefined {
  return given.length === 0 ? undefined : parseConsistencyModels([given].flat().join(","));
}

/** Returns the model that implies the others, or the default if there is none. */
export function strongestOf(models: readonly ConsistencyModel[] = []): ConsistencyModel {
  return consistencyModelNames.findLast((name) => models.includes(name)) ?? "strict-serializable";
}

/** Returns the model and all weaker ones, weakest first. */
export function impliedBy(model: ConsistencyModel): ConsistencyModel[] {
  return consistencyModelNames.slice(0, consistencyModelNames.indexOf(model) + 1);
}
