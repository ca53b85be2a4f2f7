import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { plural } from "../../../../src/cli/format.ts";
import { type Action, actions } from "../messages.ts";
import { client } from "./client.ts";

/** Daemons take seconds to start. */
const timeoutMs = 120_000;

type Props = {
  readonly selected: ReadonlySet<number>;
  readonly select: (nodes: ReadonlySet<number>) => void;
};

/** A result is shown until the selection changes. */
type Result = { readonly selected: ReadonlySet<number>; readonly text: JSX.Element };

const titles: Readonly<Record<Action, string>> = {
  partition: "Cut the selected nodes off from all others",
  heal: "End all partitions",
  pause: "Suspend the selected nodes, like a sleeping machine",
  resume: "Resume paused nodes",
  kill: "End the processes of the selected nodes, without warning",
  start: "Start stopped nodes again",
};

/** Buttons for faults, and what became of the last one. */
export function Actions({ selected, select }: Props): JSX.Element {
  const [result, setResult] = useState<Result>();
  const run = async (action: Action): Promise<void> => {
    setResult({ selected, text: <>Working...</> });
    try {
      const json = { nodes: [...selected] };
      const { command } = await client.request(`POST /v1/${action}`, { json, timeoutMs });
      const none = new Set<number>();
      select(none);
      setResult({
        selected: none,
        text: (
          <>
            Done: <code>{command}</code>
          </>
        ),
      });
    } catch (error) {
      setResult({ selected, text: <span class="problem">{(error as Error).message}</span> });
    }
  };
  return (
    <div class="panel actions" role="toolbar" aria-label="Faults">
      {actions.map((action) => (
        <button key={action} type="button" title={titles[action]} onClick={() => void run(action)}>
          {action}
        </button>
      ))}
      <p role="status">
        {result?.selected === selected ? result.text : `${plural(selected.size, "node")} selected`}
      </p>
    </div>
  );
}
