/// <reference types="node" preserve="true" />
/** The library: use a running node, or run one in this process. */
import { checkArguments, checkMethods, withCheckedArguments } from "./api/client/check-options.ts";
import { functionOptions, noOptions, openNodeOptions } from "./api/client/option-table.ts";
import { rethrowForProgram } from "./client/program-hints.ts";
import { CoterieError } from "./core/errors.ts";
import * as dataDirs from "./host/data-dir/data-dir.ts";
import type { NodeOptions, OpenNode } from "./daemon/node-options.ts";

export { CoterieError };

export type { NodeOptions, OpenNode, ReadyInfo } from "./daemon/node-options.ts";
export type { CallOptions, ClientOptions } from "./api/client/client.ts";
export type { PutOptions, WriteOptions } from "./api/client/write-options.ts";
export { StoredJson } from "./api/stored-json.ts";
export { createClient } from "./client/client.ts";
export type * from "./client/client.ts";
export { connect, type ConnectOptions } from "./client/connect.ts";
export type { FollowEvent, FollowOptions, KeyType } from "./client/follow.ts";
export type { FollowLogOptions, LogEvent } from "./client/follow-log.ts";
export type { MemberEvent, MemberFilter } from "./client/follow-members.ts";
export type {
  Answer,
  Answering,
  AskOptions,
  Question,
  QuestionHandler,
} from "./client/questions.ts";
export type { TopicEvent } from "./client/subscribe.ts";
export type { Lease, LeaseOptions } from "./client/with-lease.ts";
export type { Namespace } from "./client/namespace.ts";
export type { GetOptions } from "./client/other-type.ts";
export type { LoggedValue, ReadLogOptions } from "./client/read-log.ts";
export { errorCodes, exitCodes, type ErrorCode } from "./core/errors.ts";
export { type InviteOptions, type Item, NodeClient, type Writes } from "./client/node-client.ts";
export type { CouncilOptions } from "./client/compare-and-swap.ts";
export type { SyncOptions } from "./client/wait-for-sync.ts";
export type { SyncProgress } from "./features/safety/sync/schema.ts";
export type * from "./api/schema.ts";

export const controlSocketPath = withCheckedArguments(
  "controlSocketPath",
  noOptions(1),
  dataDirs.controlSocketPath,
);
export const resolveDataDir = withCheckedArguments(
  "resolveDataDir",
  noOptions(2),
  dataDirs.resolveDataDir,
);

const firstSyncMs = 15_000;

/**
 * Starts a node in this process, which keeps its signals, exception handlers and output. After joining with a ticket, it first gets the
 * state of the network, unless nobody sends it within 15 seconds. Throws a coded error if it cannot start.
 */
export async function openNode(options: NodeOptions): Promise<OpenNode> {
  checkArguments("openNode", functionOptions.openNode, arguments);
  const daemon = await import("./daemon/daemon.ts"); // programs that only connect need none of it
  const node = await daemon.openNode(options).catch(rethrowForProgram);
  checkMethods(node, openNodeOptions);
  if (options.ticket !== undefined) await node.untilInSync(firstSyncMs);
  return node;
}
