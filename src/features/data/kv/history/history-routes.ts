import { type Static, Type } from "typebox";
import { defineRoute, type Reply } from "../../../../api/route.ts";
import { registerKeyRef } from "../../../../crdt/register.ts";
import { ifMatching, requireKeyMatch } from "../../key-etag.ts";
import { ifMatch } from "../../../../api/precondition.ts";
import { keyParam } from "../../../../api/router.ts";
import { PageEnd, WrittenValue } from "../../../../api/schema.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { peerIdOf } from "../../../../core/ids.ts";
import { decodeValue, valueProperty } from "../../../../core/value.ts";
import type { PastEntry } from "../../../../history/history-rows.ts";
import { timestampMs, timestampText } from "../../../../state/hybrid-clock.ts";
import { deadlineAfter } from "../../../../state/lifetimes.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { type OpenNamespace, openHistory } from "../../../framework/namespace-resolver.ts";
import { planUndo, registersAfter, undatedDeletions, undoWrite, versionsOf } from "./history.ts";
import { type CheckedUndo, Witnesses } from "./history-witnesses.ts";
import { ExpiresAt } from "../key-schema.ts";

/** One answer ends after so many versions or keys, or so many bytes of values. */
const answerMax = { items: 1_000, bytes: 4 * 1024 * 1024 };

const exactly = { additionalProperties: false };
const KeyVersion = Type.Object(
  {
    deleted: Type.Boolean(),
    ...WrittenValue.properties,
    expiresAt: ExpiresAt,
    undated: Type.Optional(
      Type.Boolean({ description: "true if it was deleted at an unknown time after writtenAt" }),
    ),
  },
  { title: "KeyVersion" },
);
export type KeyVersion = Static<typeof KeyVersion>;
const KeyHistory = Type.Object(
  {
    key: Type.String(),
    versions: Type.Array(KeyVersion, { description: "the latest first" }),
    truncated: Type.Boolean({ description: "true if this node has older versions too" }),
  },
  { title: "KeyHistory" },
);
const KeyUndo = Type.Object(
  {
    key: Type.String(),
    action: Type.Enum(["restore", "delete", "none", "unknown", "changed"], {
      description:
        "none: it has that value; unknown: the history is too short or has a gap; changed: it was written meanwhile or after the erasure, and is left alone",
    }),
    version: Type.Union([KeyVersion, Type.Null()], { description: "null if there was none" }),
    isUndone: Type.Optional(
      Type.Boolean({ description: "for none: the last write was an undo; `to` reverts that" }),
    ),
    member: Type.Optional(
      Type.String({ description: "for unknown: the name or id of a member to try instead" }),
    ),
  },
  { title: "KeyUndo" },
);
export type KeyUndo = Static<typeof KeyUndo>;
const UndoPage = Type.Object({ items: Type.Array(KeyUndo), next: PageEnd }, { title: "UndoPage" });

const dryRun = Type.Optional(Type.Boolean({ description: "write nothing" }));
const replace = Type.Optional(
  Type.Boolean({ description: "also replace what another member wrote after the erasure" }),
);
const since = Type.Integer({ minimum: 0, description: "undo what was written from then, Unix ms" });
const to = Type.String({ pattern: "^[0-9a-f]{16}$", description: "the stamp of a version" });
const UndoQuery = Type.Object(
  { to: Type.Optional(to), since: Type.Optional(since), dryRun, replace, ifMatch },
  exactly,
);
const UndoPrefixQuery = Type.Object(
  {
    prefix: Type.Optional(Type.String()),
    since,
    after: Type.Optional(Type.String()),
    dryRun,
    replace,
  },
  exactly,
);

export function historyRoutes(context: FeatureContext) {
  const witnesses = new Witnesses(context);
  return [
    defineRoute("GET /v1/history/{ns}/{key}", {
      summary: "List the versions that this node has had of a key",
      response: { as: "json", schema: KeyHistory },
      handle: ({ params }) => {
        const key = keyParam(params);
        const place = openHistory(context, params, "read");
        const all = versionsOf(place, key);
        const { items, isCut } = firstOf(all, (version) => version.body);
        if (items.length === 0) throw noSuchKey();
        const undated = undatedDeletions(place, key, items);
        const versions = items.map((each) => versionText(each, undated.includes(each))).join();
        return json(`{"key":${JSON.stringify(key)},"versions":[${versions}],"truncated":${isCut}}`);
      },
    }),
    defineRoute("POST /v1/undo/{ns}/{key}", {
      summary: "Write the previous value of a key again, or an earlier one",
      query: UndoQuery,
      response: { as: "json", schema: KeyUndo },
      handle: async ({ params, query, signal }) => {
        const place = openHistory(context, params, query.dryRun ? "read" : "restore");
        const key = keyParam(params);
        // The write checks this too, but a plan may write nothing, or fail because of the change.
        const live = place.state.live(registerKeyRef(place.namespace, key));
        requireKeyMatch(place.state, key, query.ifMatch, live);
        const plan = planUndo(place, key, query);
        const undo = (await witnesses.check(params.ns, [plan], signal))[0]!;
        if (undo.action === "unknown") {
          const [known] = versionsOf(place, undo.key);
          throw known ? incomplete(undo) : noSuchKey();
        }
        if (undo.action === "changed") throw writtenSince();
        return json((await carryOut(place, [undo], query, signal))[0]!);
      },
    }),
    defineRoute("POST /v1/undo/{ns}", {
      summary: "Restore keys to their values at a given time; one page of keys for each request",
      query: UndoPrefixQuery,
      response: { as: "json", schema: UndoPage },
      handle: async ({ params, query, signal }) => {
        const place = openHistory(context, params, query.dryRun ? "read" : "restore");
        const all = registersAfter(place, query.prefix ?? "", query.after);
        const plans = all.map((key) => planUndo(place, key, query));
        const { items, isCut } = firstOf(plans, ({ version }) => version?.body);
        const checked = await witnesses.check(params.ns, items, signal);
        const changes = checked.filter(({ action }) => action !== "none");
        const texts = await carryOut(place, changes, query, signal);
        const next = JSON.stringify(isCut ? items.at(-1)!.key : null);
        return json(`{"items":[${texts.join()}],"next":${next}}`);
      },
    }),
  ];
}

/** Returns each as a `KeyUndo`. */
async function carryOut(
  place: OpenNamespace,
  plans: readonly CheckedUndo[],
  options: { readonly dryRun?: boolean; readonly ifMatch?: string },
  signal: AbortSignal,
): Promise<string[]> {
  const writing = plans.filter(({ action }) => action === "restore" || action === "delete");
  const unwritten = new Set(options.dryRun ? [] : writing);
  const writes = Array.from(unwritten, (undo) =>
    ifMatching(
      place.state,
      options.ifMatch,
      undoWrite(place, undo, () => unwritten.delete(undo)),
    ),
  );
  if (writes.length > 0) await place.node.write(place.namespace, writes, signal);
  return plans.map((undo) => {
    const { key, action, member, isUndone } = undo;
    const head = { key, action: unwritten.has(undo) ? "changed" : action, member, isUndone };
    const version = undo.version === undefined ? "null" : versionText(undo.version);
    return `${JSON.stringify(head).slice(0, -1)},"version":${version}}`;
  });
}

function firstOf<Item>(all: Iterable<Item>, bodyOf: (item: Item) => Uint8Array | undefined) {
  const items: Item[] = [];
  let bytes = 0;
  for (const item of all) {
    if (items.length >= answerMax.items || bytes >= answerMax.bytes) return { items, isCut: true };
    items.push(item);
    bytes += bodyOf(item)?.length ?? 0;
  }
  return { items, isCut: false };
}

/** A `KeyVersion`, with a JSON value as it was written. */
function versionText({ author, stamp, body, lifetimeMs }: PastEntry, undated = false): string {
  const expiresAt = lifetimeMs === undefined ? undefined : deadlineAfter(stamp, lifetimeMs);
  const origin = JSON.stringify({
    deleted: body === undefined,
    author: peerIdOf(author),
    stamp: timestampText(stamp),
    writtenAt: body === undefined && expiresAt !== undefined ? expiresAt : timestampMs(stamp),
    expiresAt,
    ...(undated && { undated }),
  });
  return body === undefined ? origin : `{${valueProperty(decodeValue(body))},${origin.slice(1)}`;
}

const json = (text: string): Reply => ({ kind: "json", text });

const noSuchKey = (): CoterieError =>
  new CoterieError("NOT_FOUND", "there is no such key", {
    hint: "other types have a history of their own, as in: coterie record history KEY; a multi-value key needs --multi",
  });

const writtenSince = (): CoterieError =>
  new CoterieError(
    "CONFLICT",
    "nothing was restored: another member has written the key since it was erased",
    {
      hint: "check it with: coterie kv history KEY; to go back anyway, add --replace, which keeps the present value in the history",
    },
  );

const incomplete = ({ member = "another member" }: CheckedUndo): CoterieError =>
  new CoterieError(
    "NOT_FOUND",
    "the key was left alone: this node's history may lack its earlier value",
    {
      hint: `run it on ${member}, choose a version of kv history with --to, or read a backup with: coterie export --from-backup FILE`,
    },
  );
