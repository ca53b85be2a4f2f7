import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Headline } from "../../../../src/pages/shared/headline.tsx";
import { useUpdates } from "../../../../src/pages/shared/use-updates.ts";
import type { TestnetView } from "../messages.ts";
import { Actions } from "./actions.tsx";
import { Groups } from "./groups.tsx";
import { KeyForm } from "./key-form.tsx";
import { type Network, withCutLinks } from "./links.ts";
import { NetworkView, type Tab } from "./network-view.tsx";
import { dataVersions, summarize } from "./summary.ts";
import { useShownKey } from "./use-shown-key.ts";
import { useValues } from "./values.tsx";

export function App(): JSX.Element {
  const { state: testnet, connection } = useUpdates<Network | undefined>(
    undefined,
    (before, update) => withCutLinks(before, update as TestnetView),
  );
  const [selected, setSelected] = useState<ReadonlySet<number>>(new Set());
  const [tab, setTab] = useState<Tab>();
  const shown = useShownKey(testnet?.recentKeys[0]);
  const values = useValues(shown.key, testnet?.nodes ?? []);
  const summary = testnet === undefined ? undefined : summarize(testnet);
  return (
    <main>
      <Headline
        place={testnet === undefined ? "Testnet" : `Testnet in ${testnet.dir}`}
        tone={summary?.tone ?? "unknown"}
        text={summary?.text ?? ""}
        connection={connection}
        command="coterie testnet ui"
        isAddressTemporary
      />
      {testnet !== undefined && (
        <>
          {testnet.hasDaemons && (
            <>
              <KeyForm
                nodes={testnet.nodes}
                shown={shown}
                recentKeys={testnet.recentKeys}
                verdict={values.verdict}
                onWritten={() => setTab("Write")}
              />
              <NetworkView
                network={testnet}
                paths={values.paths}
                selected={selected}
                select={setSelected}
                tab={tab}
                setTab={setTab}
              />
            </>
          )}
          <Groups
            testnet={testnet}
            versions={dataVersions(testnet.nodes)}
            values={values.byNode}
            selected={selected}
            select={setSelected}
          />
          <Actions nodes={testnet.nodes} selected={selected} select={setSelected} />
          {testnet.hasDaemons && <Comparison lines={testnet.comparison} />}
          <Faults faults={testnet.faults} />
        </>
      )}
    </main>
  );
}

function Comparison({ lines }: { readonly lines: readonly string[] }): JSX.Element {
  return (
    <section aria-labelledby="data">
      <h2 id="data">Data</h2>
      <ul class="panel faults">
        {lines.map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
    </section>
  );
}

function Faults({ faults }: { readonly faults: readonly string[] }): JSX.Element {
  return (
    <section aria-labelledby="links">
      <h2 id="links">Network faults</h2>
      {faults.length === 0 ? (
        <p class="panel">
          None. Slow down a link with <code>coterie testnet link 0 1 --latency 50ms</code>
        </p>
      ) : (
        <ul class="panel faults">
          {faults.map((fault) => (
            <li key={fault}>{fault}</li>
          ))}
        </ul>
      )}
    </section>
  );
}
