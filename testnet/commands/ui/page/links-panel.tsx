import type { JSX } from "preact";
import { plural } from "../../../../src/cli/format.ts";
import { type LinkKind, neighboursOf, type Network } from "./links.ts";

/** The links of each node, as text. */
export function LinksPanel({ network }: { readonly network: Network }): JSX.Element {
  const { nodes, links } = network;
  const count = (kind: LinkKind): number => links.filter((link) => link.kind === kind).length;
  const list = (index: number, kind: LinkKind): string =>
    neighboursOf(links, index, kind).join(" ") || "none";
  const cut = count("cut");
  return (
    <>
      <p>
        {plural(links.length - cut, "connection")}, {count("mesh")} in the gossip mesh
        {cut > 0 && `; ${cut} more cut`}.
        <small>
          Nodes pass new writes on along the mesh. Point at a node to see its links, or choose it to
          see its routing table.
        </small>
      </p>
      <table>
        <thead>
          <tr>
            <th scope="col">Node</th>
            <th scope="col">Mesh</th>
            <th scope="col">Other</th>
            {cut > 0 && <th scope="col">Cut</th>}
          </tr>
        </thead>
        <tbody>
          {nodes.map(({ index, name }) => (
            <tr key={index}>
              <th scope="row">{name}</th>
              <td>{list(index, "mesh")}</td>
              <td>{list(index, "connection")}</td>
              {cut > 0 && <td>{list(index, "cut")}</td>}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
