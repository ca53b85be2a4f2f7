/** Checks the values in a request before it is serialized, since the daemon cannot see what that drops. */
import { CoterieError } from "../../core/errors.ts";
import { bytesOf, isBlob, requireWellFormed } from "../plain-value.ts";
import type { RouteName } from "../route.ts";
import { requireProperties, typeTagOf, valueJson } from "../value-json.ts";

type Operation = { readonly key?: unknown; readonly value?: unknown } | null;

/** Throws like `valueJson`. The daemon reports a request of the wrong shape. */
export function checkJsonValues(route: RouteName, key: string, json: unknown): void {
  for (const [name, value] of valuesIn(route, key, json)) {
    if (value !== undefined && typeof value !== "string") valueJson(value, name);
  }
}

function valuesIn(route: RouteName, key: string, json: unknown): [name: string, value: unknown][] {
  const { ops, set } = (json ?? {}) as { ops?: Operation[]; set?: object };
  switch (route) {
    case "POST /v1/kv/{ns}":
      return Array.isArray(ops) ? Array.from(ops, (op) => [String(op?.key), op?.value]) : [];
    case "PATCH /v1/record/{ns}/{key}":
      requireProperties(set ?? {}, "the fields");
      return Object.entries(set ?? {}).map(([field, value]) => [`${key}.${field}`, value]);
    case "PUT /v1/room/{ns}/{key}":
      return []; // Presence is never stored, and y-protocols defines it as whatever JSON keeps.
    default:
      return [[key, json]];
  }
}

/** Returns a body that every transport sends unchanged. Throws `BAD_VALUE` for one that a browser would send as `[object Object]`. */
export function checkedBody(body: Uint8Array | string): Uint8Array | string {
  if (typeof body === "string") return requireWellFormed(body);
  // Browsers send a Blob whole, and the other transports refuse it.
  if (isBlob(body)) return body;
  const bytes = bytesOf(body);
  if (bytes === undefined) throw badBodyError(body);
  return bytes;
}

export function badBodyError(body: unknown): CoterieError {
  return new CoterieError("BAD_VALUE", `this call cannot send a body of type ${typeTagOf(body)}`, {
    hint: "give a string or a Uint8Array",
  });
}
