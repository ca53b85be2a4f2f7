import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { NodeView } from "../messages.ts";
import { client } from "./client.ts";

type Props = {
  readonly nodes: readonly NodeView[];
  readonly shownKey: string;
  readonly showKey: (key: string) => void;
  /** How the nodes' values compare. */
  readonly verdict: string;
  readonly onWritten: () => void;
};

/** Chooses the key that all nodes show, and writes it on one of them. */
export function KeyForm({ nodes, shownKey, showKey, verdict, onWritten }: Props): JSX.Element {
  const [value, setValue] = useState("");
  const [node, setNode] = useState(0);
  const [result, setResult] = useState<JSX.Element>();
  const write = async (): Promise<void> => {
    setResult(<>Writing...</>);
    try {
      const json = { node, key: shownKey, value };
      const { name } = await client.request("POST /v1/put", { json });
      setResult(<>Written on {name}.</>);
      onWritten();
    } catch (error) {
      setResult(<span class="problem">{(error as Error).message}</span>);
    }
  };
  return (
    <form
      class="panel key"
      aria-label="Write a key"
      onFocusIn={() => showKey(shownKey)} // the key must not change under a user who is writing
      onInput={() => setResult(undefined)}
      onSubmit={(event) => {
        event.preventDefault();
        void write();
      }}
    >
      <label>
        Key
        <input
          required
          autocapitalize="off"
          value={shownKey}
          onInput={(event) => showKey(event.currentTarget.value)}
        />
      </label>
      <label>
        Value
        <input
          autocapitalize="off"
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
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
      <p aria-live="polite">
        <span>{verdict}</span> {result}
      </p>
    </form>
  );
}
