/**
 * From a request target to a route and its parameters. Works on the target as it was sent: nothing normalises it, so
 * that a percent-encoded key may hold slashes or be `.` or `..`.
 */
import { CoterieError } from "../core/errors.ts";
import { isNamespace, keyProblem } from "../core/ids.ts";
import type { Route } from "./route.ts";

export type RouteMatch = {
  readonly route: Route;
  readonly params: Readonly<Record<string, string>>;
  /** What follows the question mark. */
  readonly search: string;
  /** Replaces the content type of a request that has not chosen one. */
  readonly assumedType?: string;
};

/** The path exists, but not with this method; answered with 405 and the `Allow` header. */
export class MethodNotAllowed extends CoterieError {
  readonly allow: string;

  constructor(method: string, routes: readonly Route[]) {
    const allow = routes.map((route) => route.method).join(", ");
    super("NO_ROUTE", `${method} is not allowed here`, { hint: `allowed: ${allow}` });
    this.allow = allow;
  }
}

/** Throws `NO_ROUTE`, or `BAD_REQUEST` for broken percent-encoding. */
export function createRouter(
  routes: readonly Route[],
): (method: string, target: string) => RouteMatch {
  const rows = routes.map((route) => ({ route, pattern: route.path.split("/") }));
  const byNoun = Map.groupBy(rows, ({ pattern }) => pattern[2]);
  const hasNouns = rows.every(({ pattern }) => !isParameter(pattern[2] ?? ""));
  return (method, target) => {
    const [path, search] = splitTarget(target);
    const segments = path.split("/");
    const candidates = hasNouns ? (byNoun.get(segments[2]) ?? []) : rows;
    const found = candidates.filter((row) => matchesPattern(row.pattern, segments));
    if (found.length === 0) throw noSuchRoute(segments);
    const row = found.find((candidate) => candidate.route.method === method);
    if (row === undefined)
      throw new MethodNotAllowed(
        method,
        found.map((candidate) => candidate.route),
      );
    return { route: row.route, params: paramsOf(row.pattern, segments), search };
  };
}

function splitTarget(target: string): [path: string, search: string] {
  const mark = target.indexOf("?");
  return mark < 0 ? [target, ""] : [target.slice(0, mark), target.slice(mark + 1)];
}

function isParameter(part: string): boolean {
  return part.startsWith("{");
}

function matchesPattern(pattern: readonly string[], segments: readonly string[]): boolean {
  return (
    pattern.length === segments.length &&
    pattern.every((part, index) => isParameter(part) || part === segments[index])
  );
}

function paramsOf(pattern: readonly string[], segments: readonly string[]): Record<string, string> {
  const params: Record<string, string> = {};
  for (const [index, part] of pattern.entries()) {
    if (isParameter(part)) params[part.slice(1, -1)] = percentDecode(segments[index] ?? "", "path");
  }
  return params;
}

/** Throws `BAD_REQUEST` for anything but percent-encoded UTF-8. */
export function percentDecode(text: string, where: string): string {
  try {
    if (/^[\u0021-\u007e]*$/.test(text)) return decodeURIComponent(text);
  } catch {
    // falls through: a broken escape, or one of bytes that are no UTF-8
  }
  throw new CoterieError("BAD_REQUEST", `the ${where} is not percent-encoded UTF-8`);
}

/** Nouns whose paths end with a key. */
const resourcesWithKey = new Set([
  "kv",
  "multi",
  "record",
  "counter",
  "set",
  "log",
  "room",
  "doc",
  "explain",
]);

function noSuchRoute(segments: readonly string[]): CoterieError {
  const slashInKey =
    segments.length > 5 && segments[1] === "v1" && resourcesWithKey.has(segments[2] ?? "");
  return new CoterieError("NO_ROUTE", "there is no such path in this API", {
    hint: slashInKey ? "write slashes inside a key as %2F" : "GET /v1/openapi.json lists all paths",
  });
}

/** Throws `BAD_NAMESPACE`. */
export function namespaceParam({ ns }: { readonly ns: string }): string {
  if (isNamespace(ns)) return ns;
  if (ns.startsWith("@")) {
    throw new CoterieError("BAD_NAMESPACE", "this does not work with private namespaces");
  }
  throw new CoterieError("BAD_NAMESPACE", `${JSON.stringify(ns)} is not a valid namespace name`, {
    hint: "lower-case letters, digits and inner hyphens, 1 to 63 characters",
  });
}

/** Throws `BAD_KEY`. */
export function keyParam({ key }: { readonly key: string }): string {
  const problem = keyProblem(key);
  if (problem === undefined) return key;
  throw new CoterieError("BAD_KEY", problem);
}

/** True for requests that a daemon finishes before it stops. Reads are short, and subscriptions have no end. */
export function isWork({ method, response, whileDraining }: Route): boolean {
  const isTransfer = response.as === "bytes" || response.as === "lines";
  return whileDraining !== true && (method !== "GET" || isTransfer);
}

export function isStreamRoute(route: Route): boolean {
  return route.response.as !== "json" && route.response.as !== "text";
}
