import type { JSX } from "preact";
import { shortPeerId } from "../../../../cli/format.ts";
import { statusText } from "../../../../core/status-text.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { partsText, standingText } from "../../health/copies-text.ts";
import type { MemberStanding } from "../../health/schema.ts";
import type { MemberView } from "../messages.ts";
import type { ViewProps } from "./address.ts";
import { client } from "./client.ts";
import {
  InviteButton,
  removeMember,
  revokeInvitation,
  tagMember,
  tagTexts,
} from "./member-forms.tsx";
import { latencyText } from "./member-table.tsx";
import { byName, nameOf } from "./names.ts";
import { Button, List, Loaded, Row, Section } from "./parts.tsx";
import { mayRevoke, outranks } from "./rights.ts";

export function MembersView({ network, node, members }: ViewProps): JSX.Element {
  const invitations = useRequest(
    (signal) => client.request("GET /v1/invitations", { signal }),
    [node.digest],
  );
  return (
    <>
      <Section title="Members" actions={<InviteButton network={network} node={node} />}>
        <List empty="This node has not been admitted yet.">
          {[...members.values()].toSorted(byName).map((member) => (
            <MemberRow
              key={member.peerId}
              member={member}
              mayManage={outranks(node.rank, member.rank)}
              standing={network.standings.get(member.peerId)}
            />
          ))}
        </List>
      </Section>
      <Section title="Open invitations">
        <Loaded result={invitations}>
          {(reply) => (
            <List empty="There are none.">
              {reply.invitations
                .filter(({ expiresAt }) => expiresAt > Date.now())
                .map(({ id, rank, tags, used, uses, expiresAt, invitedBy }) => (
                  <Row
                    key={id}
                    title={`${id.slice(0, 8)} by ${nameOf(invitedBy, members)}`}
                    detail={[
                      rank,
                      ...tagTexts(tags),
                      `${used} of ${uses} used`,
                      `expires ${new Date(expiresAt).toLocaleString()}`,
                    ].join(" · ")}
                  >
                    {mayRevoke(node.rank, members.get(invitedBy)?.rank ?? null) && (
                      <Button text="Revoke" of={id.slice(0, 8)} act={() => revokeInvitation(id)} />
                    )}
                  </Row>
                ))}
            </List>
          )}
        </Loaded>
      </Section>
    </>
  );
}

type RowProps = {
  readonly member: MemberView;
  readonly standing: MemberStanding | undefined;
  readonly mayManage: boolean;
};

function MemberRow({ member, standing, mayManage }: RowProps): JSX.Element {
  const { name, peerId, rank, tags } = member;
  const facts = [latencyText(member), rank ?? "not admitted"];
  if (!name.endsWith(shortPeerId(peerId))) facts.push(shortPeerId(peerId));
  if (standing !== undefined)
    facts.unshift(
      standing.state === "behind" ? `lacks ${partsText(standing.lacks)}` : standingText(standing),
    );
  const detail = (
    <>
      <span class={`status ${member.status}`}>{statusText(member, Date.now())}</span> ·{" "}
      {facts.join(" · ")}
      {tagTexts(tags).map((tag) => (
        <bdi key={tag} class="type tag">
          {tag}
        </bdi>
      ))}
    </>
  );
  return (
    <Row title={name} detail={detail}>
      {mayManage && <Button text="Remove" of={name} act={() => removeMember(member)} />}
      {mayManage && <Button text="Tag" of={name} act={() => tagMember(member)} />}
    </Row>
  );
}
