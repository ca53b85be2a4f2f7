/** The client of the control API, typed with all routes of the built-in features. */
import { checkArguments } from "../api/client/check-options.ts";
import {
  type Client as ApiClient,
  type ClientOptions,
  createClient as create,
} from "../api/client/client.ts";
import { functionOptions } from "../api/client/option-table.ts";
import { type OldMethods, type ServedRoutes, withOldMethods } from "../compat/client.ts";

export type { LogRecord } from "../features/admin/schema.ts";
export type { Status } from "../features/health/schema.ts";
export type { LogTail } from "../features/logs/routes.ts";
export type { InjectedFaults, LinkFaults } from "../features/members/faults.ts";
export type { Invite } from "../features/members/invitations.ts";
export type { Identity, Member, Members, Peer, Peers } from "../features/members/routes.ts";

export type Client = RouteClient & OldMethods;

/** A client without the deprecated methods. */
export type RouteClient = ApiClient<ServedRoutes>;

/** Talks to the daemon that listens on the socket (see `controlSocketPath`). Connects when it is first used. */
export function createClient(socketPath: string | (() => string), options?: ClientOptions): Client {
  checkArguments("createClient", functionOptions.createClient, arguments);
  return withOldMethods(create(socketPath, options ?? {}));
}
