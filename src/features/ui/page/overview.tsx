import type { JSX } from "preact";
import type { ViewProps } from "./address.ts";
import { FolderList } from "./folders-view.tsx";
import { InviteButton } from "./member-forms.tsx";
import { MemberMap } from "./member-map.tsx";
import { MemberTable } from "./member-table.tsx";
import { Section } from "./parts.tsx";
import { ServicePanel } from "./service-panel.tsx";

export function Overview({ network, members }: ViewProps): JSX.Element {
  const all = [...members.values()];
  return (
    <>
      <Section title="Members" actions={<InviteButton network={network} />}>
        {all.length > 1 ? (
          <div class="members">
            <MemberMap members={all} />
            <MemberTable members={all} standings={network.standings} />
          </div>
        ) : (
          <p class="panel">
            To add another machine, invite it here, and run <code>coterie up --join</code> there.
          </p>
        )}
      </Section>
      <div class="columns">
        <Section title="Folders">
          <FolderList network={network} />
        </Section>
        <ServicePanel services={[...network.services.values()]} />
      </div>
    </>
  );
}
