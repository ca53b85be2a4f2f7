import { type Static, Type } from "typebox";
import { listReply } from "../../../api/reply.ts";
import { defineRoute, listOptions, ListQuery } from "../../../api/route.ts";
import { keyParam } from "../../../api/router.ts";
import { jsonReply } from "../../../api/reply.ts";
import { NameList, PageEnd, Timestamp, WriteResult, WrittenAt } from "../../../api/schema.ts";
import { CoterieError } from "../../../core/errors.ts";
import { timestampMs, timestampText } from "../../../state/hybrid-clock.ts";
import { checkKey } from "../../../state/writes/local-writes.ts";
import {
  getElement,
  listElements,
  listSets,
  setAdd,
  type SetElement as ElementRecord,
  setKey,
  setKeyProblem,
  setRemove,
} from "../../../crdt/set.ts";
import { setLimits } from "./limits.ts";
import {
  openNamespace,
  type ResolverContext,
  runOptions,
} from "../../framework/namespace-resolver.ts";
import { createYielder } from "../../../core/concurrency.ts";
import type { DeferredWrite } from "../../../state/write.ts";

export const SetElementView = Type.Object(
  {
    element: Type.String(),
    author: Type.String({ description: "peer id of the last member that added it" }),
    stamp: Timestamp,
    writtenAt: WrittenAt,
  },
  { title: "SetElement" },
);
export type SetElementView = Static<typeof SetElementView>;
export const SetElementList = Type.Object(
  { items: Type.Array(SetElementView), next: PageEnd },
  { title: "SetElementList" },
);
export type SetElementList = Static<typeof SetElementList>;

const SetChange = Type.Object(
  {
    add: Type.Optional(Type.Array(Type.String(), { maxItems: setLimits.elementsPerRequestMax })),
    remove: Type.Optional(Type.Array(Type.String(), { maxItems: setLimits.elementsPerRequestMax })),
  },
  { title: "SetChange", additionalProperties: false },
);

export function setRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/set/{ns}", {
      summary: "List the names of sets that have an element",
      query: ListQuery,
      response: { as: "json", schema: NameList },
      handle: ({ params, query }) => {
        const { namespace, state, clock } = openNamespace(context, params);
        return listReply(
          (options) => listSets(state, namespace, options),
          listOptions(query),
          JSON.stringify,
          clock,
        );
      },
    }),
    defineRoute("GET /v1/set/{ns}/{key}", {
      summary: "List the elements of a set in order; prefix and after are those of elements",
      query: ListQuery,
      response: { as: "json", schema: SetElementList },
      handle: ({ params, query }) => {
        const { namespace, state, clock } = openNamespace(context, params);
        const name = keyParam(params);
        checkElement(name, "any");
        return listReply(
          (options) => listElements(state, namespace, name, options),
          listOptions(query),
          (element) => JSON.stringify(setElement(element)),
          clock,
        );
      },
    }),
    defineRoute("POST /v1/set/{ns}/{key}", {
      summary: "Add elements to a set and remove others; a concurrent addition wins over a removal",
      body: { as: "json", schema: SetChange },
      response: { as: "json", schema: WriteResult },
      handle: async ({ params, body, signal }) => {
        const open = openNamespace(context, params, "write");
        const { namespace, node, state, clock } = open;
        const name = keyParam(params);
        const { add = [], remove = [] } = body.value;
        for (const element of [...add, ...remove]) checkElement(name, element);
        const writes: DeferredWrite[] = [];
        const breathe = createYielder(clock);
        // The store reads keys fastest in their order.
        for (const [at, element] of [...add.toSorted(), ...remove.toSorted()].entries()) {
          writes.push((at < add.length ? setAdd : setRemove)(state, namespace, name, element));
          await breathe(); // Each has read its element.
        }
        if (writes.length === 0) throw new CoterieError("BAD_REQUEST", "nothing to add or remove");
        const stamp = await node.write(namespace, writes, signal, runOptions(open));
        return jsonReply({ written: writes.length, stamp: timestampText(stamp) });
      },
    }),
    defineRoute("GET /v1/set/{ns}/{key}/{element}", {
      summary: "Get an element of a set",
      response: { as: "json", schema: SetElementView },
      handle: ({ params }) => {
        const { namespace, state } = openNamespace(context, params);
        const [name, { element }] = [keyParam(params), params];
        checkElement(name, element);
        const found = getElement(state, namespace, name, element);
        if (found === undefined) throw new CoterieError("NOT_FOUND", "it is not in the set");
        return jsonReply(setElement(found));
      },
    }),
  ];
}

/** Throws `BAD_KEY`. */
function checkElement(name: string, element: string): void {
  const problem = setKeyProblem(name, element);
  if (problem !== undefined) throw new CoterieError("BAD_KEY", problem);
  checkKey(setKey(name, element));
}

function setElement({ element, author, stamp }: ElementRecord): SetElementView {
  return { element, author, stamp: timestampText(stamp), writtenAt: timestampMs(stamp) };
}
