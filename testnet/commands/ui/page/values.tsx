/** The value of one key on every node. */
import type { JSX } from "preact";
import { useRequest } from "../../../../src/pages/shared/use-request.ts";
import type { NodeValue, NodeView, Value, WritePath } from "../messages.ts";
import { client } from "./client.ts";
import { compareValues, valueText } from "./value-text.ts";

export type Values = {
  readonly byNode: ReadonlyMap<number, NodeValue>;
  readonly paths: readonly WritePath[];
  /** How the nodes' values compare, or why they could not be read. */
  readonly verdict: string;
};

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
  const { nodes: values = [], paths = [] } = reply?.key === key ? reply : {};
  return {
    byNode: new Map(values.map((value) => [value.index, value])),
    paths,
    verdict: problem ?? compareValues(values, nodes.length),
  };
}

export function ValueChip({ value }: { readonly value: Value }): JSX.Element {
  if (value.text === null || value.text === "") return <em class="value">{valueText(value)}</em>;
  return (
    <bdi class={`value colour-${value.colour}`} title={value.text}>
      {value.text}
    </bdi>
  );
}
