import type { JSX } from "preact";
import { plural } from "../../../../src/cli/format.ts";
import { type LinkKind, neighboursOf, type Network } from "./links.ts";

const faultColumns = [
  ["impaired", "Link fault"],
  ["cut", "Cut"],
  ["one-way", "Cannot send to"],
] as const;

/** The links of each node, as text. */
export function LinksPanel({ network }: { readonly network: Network }): JSX.Element {
  const { nodes, links } = network;
  const count = (kind: LinkKind): number => links.filter((link) => link.kind === kind).length;
  const list = (index: number, kind: LinkKind): string =>
    neighboursOf(links, index, kind).join(" ") || "none";
  const cut = count("cut") + count("one-way");
  const faults = faultColumns.filter(([kind]) => count(kind) > 0);
  return (
    <>
      <p>
        {plural(count("mesh") + count("connection"), "connection")}, {count("mesh")} in the gossip
        mesh
        {count("impaired") > 0 && `; ${count("impaired")} more with a link fault`}
        {cut > 0 && `; ${cut} more cut`}.
        <small>
          The circle is the ring, in the order of peer ids. Nodes pass new writes on along the mesh.
          Point at a node to see its links.
        </small>
      </p>
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            <th scope="col">Mesh</th>
            <th scope="col">Other</th>
            {faults.map(([kind, title]) => (
              <th key={kind} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {nodes.map(({ index, name }) => (
            <tr key={index}>
              <th scope="row">{name}</th>
              <td>{list(index, "mesh")}</td>
              <td>{list(index, "connection")}</td>
              {faults.map(([kind]) => (
                <td key={kind}>{list(index, kind)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
