import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { closeSession } from "../../../../pages/shared/client.ts";
import { useUpdates } from "../../../../pages/shared/use-updates.ts";
import type { Update } from "../messages.ts";
import { AccessView } from "./access-view.tsx";
import { Action } from "./actions.ts";
import { linkTo, useAddress, type ViewProps } from "./address.ts";
import { Dialogs, openForm } from "./dialogs.tsx";
import { FoldersView } from "./folders-view.tsx";
import { HealthView } from "./health-view.tsx";
import { JobsView } from "./jobs-view.tsx";
import { KeysView } from "./keys-view.tsx";
import { MembersView } from "./members-view.tsx";
import { withDistinctNames } from "./names.ts";
import { applyUpdate, emptyNetwork } from "./network.ts";
import { Overview } from "./overview.tsx";
import { Button } from "./parts.tsx";
import { SharesView } from "./shares-view.tsx";
import { UsageView } from "./usage-view.tsx";
import { Verdict } from "./verdict.tsx";

type View = readonly [name: string, title: string, view: (props: ViewProps) => JSX.Element];

const views: readonly View[] = [
  ["", "Overview", Overview],
  ["members", "Members", MembersView],
  ["keys", "Keys", KeysView],
  ["shares", "Shares", SharesView],
  ["folders", "Folders", FoldersView],
  ["access", "Access", AccessView],
  ["jobs", "Jobs", JobsView],
  ["usage", "Usage", UsageView],
  ["health", "Health", HealthView],
];

export function App(): JSX.Element {
  const { state: network, connection } = useUpdates(emptyNetwork, (before, update) =>
    applyUpdate(before, update as Update),
  );
  useClock();
  const { view, query } = useAddress();
  const [current, title, Current] = views.find(([name]) => name === view) ?? views[0]!;
  const members = useMemo(() => withDistinctNames(network.members.values()), [network.members]);
  const node = connection === "refused" ? undefined : network.node.get("");
  useEffect(() => {
    document.title = node === undefined ? "Coterie" : `${title} - ${node.name} - Coterie`;
  }, [title, node?.name]);
  return (
    <main>
      {node !== undefined && <Navigation current={current} />}
      <Verdict node={node} health={network.health.get("")} connection={connection} />
      {node !== undefined && <Current {...{ network, node, members, query }} />}
      <Dialogs view={current} />
    </main>
  );
}

/** Renders every second, so that texts such as "seen 3s ago" stay true while the daemon sends nothing. */
function useClock(): void {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setNow(performance.now()), 1_000);
    return () => clearInterval(timer);
  }, []);
}

function Navigation({ current }: { readonly current: string }): JSX.Element {
  return (
    <nav aria-label="Views">
      {views.map(([name, title]) => (
        <a key={name} href={linkTo(name)} aria-current={name === current ? "page" : undefined}>
          {title}
        </a>
      ))}
      <Button text="Sign out" act={signOut} />
    </nav>
  );
}

function signOut(): void {
  const run = async (): Promise<string> => {
    await closeSession();
    location.reload();
    return "";
  };
  openForm({
    title: "Sign this browser out?",
    body: (
      <p>
        To sign in again, run <code>coterie ui</code>.
      </p>
    ),
    action: Action.unconditional("sign out", { text: "Sign out", run }),
  });
}
