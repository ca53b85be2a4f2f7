/** `coterie/browser`: web pages use a namespace of a node with a token. It imports nothing of Node. */
import { checkArguments, failingGenerator } from "./api/client/check-options.ts";
import { functionOptions } from "./api/client/option-table.ts";
import { type ConnectOptions, createFetchClient } from "./api/client/fetch.ts";
import type { Client } from "./client/client.ts";
import { NodeClient } from "./client/node-client.ts";
import { CoterieError } from "./core/errors.ts";

export type { ConnectOptions } from "./api/client/fetch.ts";
export type { PutOptions, WriteOptions } from "./api/client/write-options.ts";
export { CoterieError, type ErrorCode } from "./core/errors.ts";
export type { FollowEvent, FollowOptions, KeyType } from "./client/follow.ts";
export type { FollowLogOptions, LogEvent } from "./client/follow-log.ts";
export type { Namespace } from "./client/namespace.ts";
export type { GetOptions } from "./client/other-type.ts";
export type { LoggedValue, ReadLogOptions } from "./client/read-log.ts";
export type { Item, NodeClient, Writes } from "./client/node-client.ts";

const beyondToken = (): CoterieError =>
  new CoterieError("REFUSED", "a token covers one namespace, and no topics, members or leases", {
    hint: "use appendToLog and followLog for messages, or make this call from Node.js",
  });

/** The daemon would only say that it has no such route, and browsers would log each request for authors' names as an error. */
const refusingClient: Client = {
  request: () => Promise.reject(beyondToken()),
  requestBytes: () => Promise.reject(beyondToken()),
  stream: () => failingGenerator(beyondToken()),
  streamBytes: () => failingGenerator(beyondToken()),
};

/** Sends nothing before the first call. */
export function connect(options: ConnectOptions): NodeClient {
  checkArguments(
    "connect of coterie/browser",
    functionOptions["connect of coterie/browser"],
    arguments,
  );
  const isBrowser = "location" in globalThis;
  return new NodeClient(createFetchClient(options, isBrowser), undefined, refusingClient);
}
