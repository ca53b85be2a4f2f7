/**
 * A member without a copy of a sharded namespace sends its requests to a holder, as HTTP over a channel. The holder answers
 * `UNREACHABLE` only if it has done nothing, so that any request may be sent to the next one then.
 */
import type { Route } from "../../../../api/route.ts";

export const forwardPurpose = "/coterie/forward/1.0.0";

/** By name, so that no route of a plugin is opened to other members. */
const nouns =
  "counter doc erasures explain export history import kv log multi record set snapshot undo watch";
const dataPath = new RegExp(`^/v1/(?:${nouns.replaceAll(" ", "|")})/\\{ns\\}`);

export const isDataRoute = ({ path }: Route): boolean => dataPath.test(path);

export const accessFor = ({ method }: Route): "read" | "write" =>
  method === "GET" ? "read" : "write";
