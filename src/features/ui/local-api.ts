/** Routes of the control API, called within the daemon. */
import type { Route } from "../../api/route.ts";
import type { Client } from "../../client/client.ts";
import { CoterieError } from "../../core/errors.ts";
import type { DaemonControl } from "../feature.ts";

/** For routes without path parameters that reply with JSON. */
export type LocalApi = Pick<Client, "request">;

export function allRoutes(daemon: Pick<DaemonControl, "features">): Route[] {
  return [...daemon.features().values()].flatMap(({ routes = [] }) => routes);
}

export function createLocalApi(routes: readonly Route[], signal: AbortSignal): LocalApi {
  const request = async (name: string): Promise<unknown> => {
    const route = routes.find((candidate) => candidate.name === name);
    const reply = await route?.handle({
      params: {},
      query: {},
      body: undefined,
      headers: {},
      signal,
    });
    if (reply?.kind !== "json") throw new CoterieError("NO_ROUTE", `${name} has no JSON reply`);
    return JSON.parse(reply.text);
  };
  return { request: request as LocalApi["request"] };
}
