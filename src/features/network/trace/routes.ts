import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { keyParam, namespaceParam } from "../../../api/router.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { authorBytes, peerIdOf } from "../../../core/ids.ts";
import { readBatchRecord } from "../../../state/storage/batch-log.ts";
import { encodedHeaderOf } from "../../../state/format/bundle.ts";
import { headerHash } from "../../../state/format/header.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import { checkKey } from "../../../state/writes/local-writes.ts";
import { keyOfEveryType } from "../../../crdt/key-types.ts";
import { setKey } from "../../../crdt/set.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { askMembers } from "./ask-members.ts";
import { mergeReplies } from "./merge.ts";
import { answerFor } from "./responder.ts";
import { Trace } from "./schema.ts";

const TraceQuery = Type.Object(
  {
    element: Type.Optional(Type.String({ description: "of the set with the name of the key" })),
    local: Type.Optional(
      Type.Boolean({ description: "report only this node, and so connect to no member" }),
    ),
  },
  { additionalProperties: false },
);

export function traceRoutes(context: FeatureContext) {
  return [
    defineRoute("GET /v1/trace/{ns}/{key}", {
      summary: "Follow the latest write to a key: when and how it reached each member",
      query: TraceQuery,
      response: { as: "json", schema: Trace },
      handle: async ({ params, query: { element, local = false }, signal }) => {
        const [namespace, name] = [namespaceParam(params), keyParam(params)];
        const key = element === undefined ? name : setKey(name, element);
        checkKey(key);
        return jsonReply(await traceKey(context, { namespace, key, local }, signal));
      },
    }),
  ];
}

async function traceKey(
  context: FeatureContext,
  { namespace, key, local }: { namespace: string; key: string; local: boolean },
  signal: AbortSignal,
): Promise<Static<typeof Trace>> {
  const { clock, members, net, state } = context;
  const latest = await latestEntry(context, namespace, key, signal);
  const record = latest && readBatchRecord(state.signed, latest.batchNumber);
  if (latest === undefined || record === undefined) {
    throw new CoterieError("NOT_FOUND", `this node has no write to ${JSON.stringify(key)}`, {
      hint: "choose another namespace with --namespace, or an element of a set with --element",
    });
  }
  const author = peerIdOf(record.writer.subarray(0, authorBytes));
  const header = encodedHeaderOf(record.bundle).slice();
  const { keyRef, stamp } = latest;
  const here = { answer: answerFor(context, header), sentMs: clock.wallMs(), tookMs: 0 };
  const replies = local ? [] : await askMembers(context, header, signal);
  const own = { peer: net.self, name: members.name(net.self) ?? "", result: here };
  return {
    namespace,
    key,
    type: keyRef.type,
    author,
    stamp: timestampText(stamp),
    batch: headerHash(header).toHex(),
    ...mergeReplies(author, [own, ...replies]),
  };
}

/** The live entry of any type with the latest timestamp; a deletion is one too, unless it precedes this node's access. */
async function latestEntry(
  { clock, state }: FeatureContext,
  namespace: string,
  key: string,
  signal: AbortSignal,
): Promise<LiveEntry | undefined> {
  const breathe = createYielder(clock);
  let latest: LiveEntry | undefined;
  for (const keyRef of keyOfEveryType(state, namespace, key)) {
    for (const entry of state.live(keyRef)) {
      if (latest === undefined || entry.stamp > latest.stamp) latest = entry;
      await breathe();
      signal.throwIfAborted();
    }
  }
  return latest?.isDeletion && state.history.isBeforeAccess(timestampMs(latest.stamp))
    ? undefined
    : latest;
}
