import type { JSX } from "preact";
import { humanAgo } from "../../../../cli/format.ts";
import { partsText, standingText } from "../../health/copies-text.ts";
import type { MemberView } from "../messages.ts";
import { memberName } from "./names.ts";
import type { Network } from "./network.ts";

type Props = Pick<Network, "standings"> & { readonly members: readonly MemberView[] };

const order: readonly MemberView["status"][] = ["failed", "suspect", "alive", "offline"];

/** All members, those with problems first. */
export function MemberTable({ members, standings }: Props): JSX.Element {
  const dataCell = ({ peerId, self }: MemberView): JSX.Element => {
    const standing = standings.get(peerId);
    return (
      <td class="data" title={standing && partsText(standing.lacks)}>
        {self ? "this node" : standing && standingText(standing)}
      </td>
    );
  };
  const sorted = members.toSorted((a, b) => {
    const byStatus = order.indexOf(a.status) - order.indexOf(b.status);
    return byStatus || memberName(a).localeCompare(memberName(b), "en", { numeric: true });
  });
  return (
    <div class="panel scroll" role="region" aria-label="Table of members" tabIndex={0}>
      <table>
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">Status</th>
            <th scope="col" class="data">
              Data
            </th>
            <th scope="col" class="number">
              Latency
            </th>
          </tr>
        </thead>
        <tbody>
          {sorted.map((member) => (
            <tr key={member.peerId}>
              <th scope="row" title={member.peerId}>
                <bdi>{memberName(member)}</bdi>
              </th>
              <td>
                <span class={`status ${member.status}`}>{member.status}</span>
              </td>
              {dataCell(member)}
              <td class="number">{member.self ? "-" : latencyText(member)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function latencyText({ self, status, connected, rttMs, lastHeardAt }: MemberView): string {
  if (self) return "this node";
  if (rttMs !== null) return `${rttMs} ms`;
  if (connected) return "connected";
  if (status === "alive") return "no direct link";
  return lastHeardAt === null ? "never seen" : `seen ${humanAgo(lastHeardAt)}`;
}
