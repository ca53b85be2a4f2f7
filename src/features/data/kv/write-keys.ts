/** What the routes that write keys share: the write, and its wait for copies on other members. */
import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { ifMatching } from "../key-etag.ts";
import { ifMatch } from "../../../api/precondition.ts";
import type { Reply } from "../../../api/route.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { writeWithCopies } from "../../../durability/copied-write.ts";
import type { DataSet } from "../../../durability/data-set.ts";
import { writtenScopeData } from "../../../durability/scope-data.ts";
import { timestampText } from "../../../state/hybrid-clock.ts";
import type { WriteOptions } from "../../../state/writes/local-writes.ts";
import type { Write } from "../../../state/write.ts";
import {
  findHeld,
  type OpenNamespace,
  privateName,
  type ResolverContext,
} from "../../framework/namespace-resolver.ts";
import { interruptedError, tooFewCopiesError } from "./copies-errors.ts";
import { kvLimits } from "./limits.ts";

export const WriteQuery = Type.Object(
  {
    copies: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: kvLimits.copiesMax,
        description: "answer once this many other members have the write on disk",
      }),
    ),
    timeoutMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: `how long to wait for the copies (${kvLimits.copiesMs}); a timeout does not undo the write`,
      }),
    ),
  },
  { additionalProperties: false },
);
type WriteQuery = Static<typeof WriteQuery>;

/** For a write of a single key. */
export const KeyWriteQuery = Type.Object(
  { ...WriteQuery.properties, ifMatch },
  { additionalProperties: false },
);

export type WriteRequest = {
  readonly params: { readonly ns: string };
  readonly query: Static<typeof KeyWriteQuery>;
  readonly signal: AbortSignal;
};

export function copiesWaitMs({ copies, timeoutMs = kvLimits.copiesMs }: WriteQuery): number {
  return copies === undefined ? 0 : timeoutMs;
}

/** Answers with a `WriteResult`. */
export async function writeKeys(
  context: ResolverContext,
  { params, query, signal }: WriteRequest,
  { namespace, node, state }: OpenNamespace,
  given: readonly Write[],
  options: Pick<WriteOptions, "atomic" | "isPlainPut" | "joinsRun"> = {},
): Promise<Reply> {
  const { copies, ifMatch: expected } = query;
  const writes =
    expected === undefined ? given : given.map((write) => ifMatching(state, expected, write));
  const replyOf = (stamp: bigint): Reply =>
    jsonReply({ written: writes.length, stamp: timestampText(stamp) });
  if (copies === undefined) {
    if (query.timeoutMs !== undefined)
      throw new CoterieError("BAD_REQUEST", "give timeoutMs only together with copies");
    return replyOf(await node.write(namespace, writes, signal, options));
  }
  const data = dataSetOf(context, params.ns);
  const request = { data, copies, timeoutMs: copiesWaitMs(query), signal };
  const { written, copied } = writeWithCopies(
    { clock: context.clock, node, durability: context.node.durability },
    { ...request, namespace, writes, atomic: options.atomic },
  );
  const stamp = await written;
  const result = await copied.catch((error: unknown) => {
    throw interruptedError(context, data, toCoterieError(error));
  });
  if (result.outcome !== "copied") throw tooFewCopiesError(context, request, result);
  return replyOf(stamp);
}

/** Nobody relies on an untrusted member's word that it has a write. */
function trustedPublicData({ node }: ResolverContext): DataSet {
  const all = node.publicData;
  const holders: DataSet["holders"] = () =>
    new Map([...all.holders()].filter(([peer]) => !node.members.isUntrusted(peer)));
  return { ...all, holders };
}

function dataSetOf(context: ResolverContext, ns: string): DataSet {
  const { clock, node } = context;
  if (!ns.startsWith("@")) return trustedPublicData(context);
  return writtenScopeData(node.scopes, findHeld(context, privateName(ns)).held, clock);
}
