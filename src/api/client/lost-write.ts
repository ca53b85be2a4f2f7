/** What all clients do when a request gets no answer. One that may have changed something is never repeated, and never denied. */
import { CoterieError } from "../../core/errors.ts";
import type { HttpRequest } from "./request.ts";

/** The routes that use POST only because they have a body. Any other route that is no GET counts as a write. */
const readingPosts =
  /^\/v1\/(?:sync|ping|dht\/find|members\/losses|namespaces\/[^/]+\/losses)(?:\?|$)/;

export function mayWrite({ method, target }: Pick<HttpRequest, "method" | "target">): boolean {
  return method !== "GET" && !(method === "POST" && readingPosts.test(target));
}

export function lostWriteError(cause?: unknown): CoterieError {
  const message =
    "lost the connection to the daemon, so the change may or may not have taken effect";
  return new CoterieError("UNKNOWN", message, {
    hint: "check that before you repeat it; `coterie doctor` says what happened to the daemon",
    cause,
  });
}
