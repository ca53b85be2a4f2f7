/** The value of one key on every node. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { useRequest } from "../../../../src/pages/shared/use-request.ts";
import type { NodeValue, NodeView } from "../messages.ts";
import { client } from "./client.ts";

/** `colour` is the same for equal values; those beyond the palette of style.css are grey. */
export type ShownValue = NodeValue & { readonly colour: number };
export type Values = { readonly byNode: ReadonlyMap<number, ShownValue>; readonly verdict: string };

const searchEveryMs = 5_000;

/** Until the user chooses a key, shows one that differs, and keeps it when the nodes have merged. */
export function useShownKey(nodes: readonly NodeView[]): [string, (key: string) => void] {
  const [chosen, choose] = useState<string>();
  const suggested = useRef("greeting");
  const digests = new Set(nodes.flatMap(({ report }) => report?.digest ?? []));
  const isSearching = chosen === undefined && digests.size > 1;
  const { reply } = useRequest(
    async (signal) =>
      isSearching ? client.request("GET /v1/differing-key", { signal }) : undefined,
    [isSearching],
    searchEveryMs,
  );
  suggested.current = reply?.key ?? suggested.current;
  return [chosen ?? suggested.current, choose];
}

/** Reads the key again whenever the data of a node changes. */
export function useValues(key: string, nodes: readonly NodeView[]): Values {
  const digests = nodes.map(({ report }) => report?.digest).join();
  const { reply, problem } = useRequest(
    async (signal) =>
      key === "" || nodes.length === 0
        ? undefined
        : client.request("GET /v1/values", { query: { key }, signal }),
    [key, digests, nodes.length],
  );
  const values = reply?.key === key ? reply.nodes : [];
  const hashes = [...new Set(values.map(({ hash }) => hash))];
  const coloured = [...new Set(values.flatMap(({ text, hash }) => (text ? [hash] : [])))];
  const shown = values.map((value) => ({ ...value, colour: coloured.indexOf(value.hash) }));
  return {
    byNode: new Map(shown.map((value) => [value.index, value])),
    verdict: problem ?? compare(values, hashes.length, nodes.length),
  };
}

function compare(values: readonly NodeValue[], versions: number, nodes: number): string {
  if (versions === 0) return "";
  if (versions > 1) return `The nodes disagree: this key has ${versions} versions.`;
  const who = values.length === nodes ? "node" : "node that answers";
  return values[0]?.text === null ? `No ${who} has this key.` : `Every ${who} has the same value.`;
}

export function Value({ value: { text, colour } }: { readonly value: ShownValue }): JSX.Element {
  if (text === null || text === "")
    return <em class="value">{text === null ? "not set" : "empty"}</em>;
  return (
    <bdi class={`value colour-${colour}`} title={text}>
      {text}
    </bdi>
  );
}
