import type { JSX } from "preact";
import type { ViewProps } from "./address.ts";
import { FolderList } from "./folders-view.tsx";
import { KeptCopies } from "./keeper-panels.tsx";
import { InviteButton } from "./member-forms.tsx";
import { MemberMap } from "./member-map.tsx";
import { MemberTable } from "./member-table.tsx";
import { Section } from "./parts.tsx";
import { outranks } from "./rights.ts";
import { ServicePanel } from "./service-panel.tsx";

/** A map of fewer members shows nothing that the table lacks. */
const mappedMembersMin = 3;

export function Overview({ network, node, members }: ViewProps): JSX.Element {
  const all = [...members.values()];
  return (
    <>
      <Section title="Members" actions={<InviteButton network={network} node={node} />}>
        {all.length > 1 ? (
          <div class="members">
            {all.length >= mappedMembersMin && <MemberMap members={all} />}
            <MemberTable members={all} standings={network.standings} />
          </div>
        ) : (
          <p class="panel">
            To add another machine,{" "}
            {outranks(node.rank, "member") ? "invite it here" : "have an admin invite it"}, and run{" "}
            <code>coterie up --join</code> there.
          </p>
        )}
      </Section>
      <KeptCopies network={network} />
      <div class="columns">
        <Section title="Folders">
          <FolderList network={network} />
        </Section>
        <ServicePanel services={[...network.services.values()]} />
      </div>
    </>
  );
}
