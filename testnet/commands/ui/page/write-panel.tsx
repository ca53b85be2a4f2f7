/** The path of each write to the shown key, as text. */
import type { JSX } from "preact";
import { humanDuration } from "../../../../src/cli/format.ts";
import type { NodeView, Stop, WritePath } from "../messages.ts";
import { typeNoun } from "./value-text.ts";
import { ValueChip } from "./values.tsx";

type Props = { readonly paths: readonly WritePath[]; readonly nodes: readonly NodeView[] };

export function WritePanel({ paths, nodes }: Props): JSX.Element {
  return (
    <>
      {paths.length === 0 && <p>Write a key to see it travel from node to node.</p>}
      {paths.map((path) => (
        <Path key={path.batch} path={path} nodes={nodes} />
      ))}
    </>
  );
}

/** Only the value of a plain key is the write itself. Other types merge the write with earlier ones. */
function Subject({ value }: Pick<WritePath, "value">): JSX.Element {
  if (value.text === null) return <>The deletion</>;
  if (value.type === null || value.type === "register") return <ValueChip value={value} />;
  return (
    <>
      The {typeNoun(value.type)} is <ValueChip value={value} />, and its last change
    </>
  );
}

function Path({ path, nodes }: Pick<Props, "nodes"> & { readonly path: WritePath }): JSX.Element {
  const { value, stops, unrecorded } = path;
  const how = ({ via, from }: Stop): string => {
    if (via === "local") return "wrote it";
    const sender = from === null ? "outside the testnet" : nodes[from]?.name;
    return `${via === "gossip" ? via : "anti-entropy"} from ${sender}`;
  };
  return (
    <table class="path">
      <caption>
        <Subject value={value} /> reached {stops.length + unrecorded.length} of {nodes.length} nodes
        {stops.length > 0 && stops[0]?.via !== "local" && (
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
        {unrecorded.map((index) => (
          <tr key={index}>
            <th scope="row">{nodes[index]?.name}</th>
            <td colSpan={3}>
              has it, but forgot its arrival in a restart or after many more writes
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
