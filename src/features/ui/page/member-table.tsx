import type { JSX } from "preact";
import { memberName, timeAgo } from "../../../pages/shared/format.ts";
import type { MemberView } from "../messages.ts";

const order: readonly MemberView["status"][] = ["failed", "suspect", "alive", "offline"];

/** All members, those with problems first. */
export function MemberTable({ members }: { readonly members: readonly MemberView[] }): JSX.Element {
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
              <td class="number">{latencyText(member)}</td>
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
  return lastHeardAt === null ? "never seen" : `seen ${timeAgo(lastHeardAt)}`;
}
