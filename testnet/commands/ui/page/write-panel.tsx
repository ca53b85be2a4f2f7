/** The path of each write to the shown key, as text. */
import type { JSX } from "preact";
import { humanDuration } from "../../../../src/cli/format.ts";
import type { NodeView } from "../messages.ts";
import { type ShownValue, Value } from "./values.tsx";
import type { Stop, WritePath } from "./write-paths.ts";

type Props = {
  readonly paths: readonly WritePath[];
  readonly nodes: readonly NodeView[];
  readonly values: ReadonlyMap<number, ShownValue>;
};

export function WritePanel({ paths, nodes, values }: Props): JSX.Element {
  const unrecorded = [...values.values()]
    .filter(({ text, arrival }) => text !== null && arrival === null)
    .map(({ index }) => nodes[index]?.name);
  return (
    <>
      {paths.length === 0 && <p>Write a key to see it travel from node to node.</p>}
      {paths.map((path) => (
        <Path key={path.batch} path={path} nodes={nodes} />
      ))}
      {unrecorded.length > 0 && (
        <small>
          The key is also on {unrecorded.join(", ")}, with no record of its arrival. A node forgets
          arrivals when it restarts, or after many more writes.
        </small>
      )}
    </>
  );
}

function Path({ path, nodes }: Pick<Props, "nodes"> & { readonly path: WritePath }): JSX.Element {
  const { value, stops } = path;
  const how = ({ via, from }: Stop): string => {
    if (via === "local") return "wrote it";
    const sender = from === undefined ? "outside the testnet" : nodes[from]?.name;
    return `${via === "gossip" ? via : "anti-entropy"} from ${sender}`;
  };
  return (
    <table class="path">
      <caption>
        <Value value={value} /> reached {stops.length} of {nodes.length} nodes
        {stops[0]?.via !== "local" && (
          <small>Its writer shows no record of it, so times count from the first arrival.</small>
        )}
      </caption>
      <thead>
        <tr>
          <th scope="col">Node</th>
          <th scope="col">Hop</th>
          <th scope="col">How</th>
          <th scope="col" class="number">
            After
          </th>
        </tr>
      </thead>
      <tbody>
        {stops.map((stop) => (
          <tr key={stop.index}>
            <th scope="row">{nodes[stop.index]?.name}</th>
            <td>{stop.hop ?? "?"}</td>
            <td>{how(stop)}</td>
            <td class="number">{humanDuration(stop.afterMs)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
