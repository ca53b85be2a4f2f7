/** The client of the control API, typed with all routes of the built-in features. */
import { checkArguments } from "../api/client/check-options.ts";
import {
  type Client as ApiClient,
  type ClientOptions,
  createClient as create,
} from "../api/client/client.ts";
import { functionOptions } from "../api/client/option-table.ts";
import type { OpenapiRoute } from "../api/openapi.ts";
import type { Routes } from "../features/routes.ts";

export type { LogRecord } from "../features/status/admin/schema.ts";
export type { Status } from "../features/status/health/schema.ts";
export type { LogTail } from "../features/data/logs/routes.ts";
export type { InjectedFaults, LinkFaults } from "../features/network/members/faults.ts";
export type { Invite } from "../features/network/members/invitations.ts";
export type { Identity, Member, Members, Peer, Peers } from "../features/network/members/routes.ts";

export type Client = ApiClient<Routes | OpenapiRoute>;

/** Talks to the daemon that listens on the socket (see `controlSocketPath`). Connects when it is first used. */
export function createClient(socketPath: string | (() => string), options?: ClientOptions): Client {
  checkArguments("createClient", functionOptions.createClient, arguments);
  return create(socketPath, options ?? {});
}
