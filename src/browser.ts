/** `coterie/browser`: web pages use a namespace of a node with a token. It imports nothing of Node. */
import { checkArguments } from "./api/client/check-options.ts";
import { functionOptions } from "./api/client/option-table.ts";
import { type ConnectOptions, createFetchClient } from "./api/client/fetch.ts";
import { NodeClient } from "./client/node-client.ts";

export type { ConnectOptions } from "./api/client/fetch.ts";
export type { PutOptions, WriteOptions } from "./api/client/write-options.ts";
export { CoterieError, type ErrorCode } from "./core/errors.ts";
export type { FollowEvent, FollowOptions } from "./client/follow.ts";
export type { LoggedValue, ReadLogOptions } from "./client/read-log.ts";
export type { Item, NodeClient, Writes } from "./client/node-client.ts";

/** Sends nothing before the first call. */
export function connect(options: ConnectOptions): NodeClient {
  checkArguments(
    "connect of coterie/browser",
    functionOptions["connect of coterie/browser"],
    arguments,
  );
  const isBrowser = "location" in globalThis;
  return new NodeClient(createFetchClient(options, isBrowser));
}
