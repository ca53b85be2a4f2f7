/** Which part of the state an export or import is about. */
import { CoterieError } from "../../../core/errors.ts";
import { isNamespace, parsePrivateName } from "../../../core/ids.ts";

export const itemTypes = ["register", "multi", "record", "counter", "set", "log", "doc"] as const;
export type ItemType = (typeof itemTypes)[number];

export type Selection = {
  /** All when undefined. */
  readonly namespaces: readonly string[] | undefined;
  readonly types: readonly ItemType[];
  readonly prefix: string;
  /** Where an import writes its one namespace. */
  readonly into?: string | undefined;
};

/** The lists are separated by commas. */
export type SelectionQuery = {
  readonly namespaces?: string;
  readonly types?: string;
  readonly prefix?: string;
  readonly into?: string;
};

/** Throws `BAD_NAMESPACE` or `BAD_REQUEST`. */
export function selectionOf({ namespaces, types, prefix = "", into }: SelectionQuery): Selection {
  const names = namespaces === undefined ? undefined : [...new Set(namespaces.split(","))];
  if (into !== undefined && names?.length !== 1) {
    throw new CoterieError("BAD_REQUEST", "only one namespace can be imported into another", {
      hint: "name it with: --namespace NAME",
    });
  }
  const invalid = names
    ?.concat(into ?? [])
    .find((name) => !isNamespace(name) && !parsePrivateName(name));
  if (invalid !== undefined) {
    throw new CoterieError("BAD_NAMESPACE", `${JSON.stringify(invalid)} is not a namespace`, {
      hint: "use lower-case letters, digits and inner hyphens, after @ for a private one",
    });
  }
  const wanted = types?.split(",") ?? itemTypes;
  const unknown = wanted.find((type) => !itemTypes.some((known) => known === type));
  if (unknown !== undefined) {
    throw new CoterieError("BAD_REQUEST", `${JSON.stringify(unknown)} is not a data type`, {
      hint: `use ${itemTypes.join(", ")}`,
    });
  }
  return {
    namespaces: names,
    types: itemTypes.filter((type) => wanted.includes(type)),
    prefix,
    into,
  };
}
