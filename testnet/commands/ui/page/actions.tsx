import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { plural } from "../../../../src/cli/format.ts";
import { type Action, actions, type NodeView } from "../messages.ts";
import { client } from "./client.ts";
import { statesOf, useNotice } from "./use-notice.ts";

/** Daemons take seconds to start. */
const timeoutMs = 120_000;

type Props = {
  readonly nodes: readonly NodeView[];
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
export function Actions({ nodes, selected, select }: Props): JSX.Element {
  const [result, setResult] = useState<Result>();
  const [problem, setProblem] = useNotice<string>(`${statesOf(nodes)} ${[...selected].join()}`);
  const run = async (action: Action): Promise<void> => {
    setProblem(undefined);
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
            Last action: <code>{command}</code>
          </>
        ),
      });
    } catch (error) {
      setResult(undefined);
      setProblem((error as Error).message);
    }
  };
  const hint =
    selected.size === 0
      ? "Click nodes to select them."
      : `${plural(selected.size, "node")} selected`;
  const status = result?.selected === selected ? result.text : hint;
  return (
    <div class="panel actions" role="toolbar" aria-label="Faults">
      {actions.map((action) => (
        <button key={action} type="button" title={titles[action]} onClick={() => void run(action)}>
          {action}
        </button>
      ))}
      <p role="status">{problem === undefined ? status : <span class="problem">{problem}</span>}</p>
    </div>
  );
}
