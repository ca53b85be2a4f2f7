import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { NodeView } from "../messages.ts";
import { client } from "./client.ts";
import { statesOf, useNotice } from "./use-notice.ts";
import type { ShownKey } from "./use-shown-key.ts";

type Props = {
  readonly nodes: readonly NodeView[];
  readonly shown: ShownKey;
  readonly recentKeys: readonly string[];
  /** How the nodes' values compare. */
  readonly verdict: string;
  readonly onWritten: () => void;
};

type Result = { readonly text: string; readonly isProblem?: boolean };

/** Chooses the key that all nodes show, and writes it on one of them. */
export function KeyForm({ nodes, shown, recentKeys, verdict, onWritten }: Props): JSX.Element {
  const [value, setValue] = useState("");
  const [node, setNode] = useState(0);
  const [result, setResult] = useNotice<Result>(`${statesOf(nodes)} ${shown.key}`);
  const write = async (): Promise<void> => {
    setResult({ text: "Writing..." });
    try {
      const json = { node, key: shown.key, value };
      const { name } = await client.request("POST /v1/put", { json });
      setResult({ text: `Written on ${name}.` });
      shown.hold(false);
      onWritten();
    } catch (error) {
      setResult({ text: (error as Error).message, isProblem: true });
    }
  };
  return (
    <form
      class="panel key"
      aria-label="Write a key"
      onInput={() => setResult(undefined)}
      onSubmit={(event) => {
        event.preventDefault();
        void write();
      }}
    >
      <label>
        Key in the default namespace
        <input
          required
          autocapitalize="off"
          value={shown.key}
          onInput={(event) => shown.choose(event.currentTarget.value)}
        />
      </label>
      <label>
        Value
        <input
          autocapitalize="off"
          value={value}
          onInput={({ currentTarget }) => {
            setValue(currentTarget.value);
            shown.hold(currentTarget.value !== "");
          }}
        />
      </label>
      <label>
        On node
        <select value={node} onChange={(event) => setNode(Number(event.currentTarget.value))}>
          {nodes.map(({ index, name, state }) => (
            <option key={index} value={index}>
              {state === "running" ? name : `${name} (${state})`}
            </option>
          ))}
        </select>
      </label>
      <button type="submit">Write</button>
      <footer>
        <p aria-live="polite">
          {verdict !== result?.text && <span>{verdict} </span>}
          <span class={result?.isProblem ? "problem" : ""}>{result?.text}</span>
        </p>
        <div role="group" aria-label="Key to show">
          {recentKeys.length > 0 && "Show:"}
          {recentKeys.map((key) => (
            <button
              key={key}
              type="button"
              title={key}
              aria-pressed={!shown.isFollowing && key === shown.key}
              onClick={() => shown.choose(key)}
            >
              <bdi>{key}</bdi>
            </button>
          ))}
          <button
            type="button"
            aria-pressed={shown.isFollowing}
            onClick={() => shown.choose(undefined)}
          >
            Follow the latest key
          </button>
        </div>
      </footer>
    </form>
  );
}
