import type { ComponentChildren, JSX } from "preact";
import type { Connection } from "./use-updates.ts";

type Props = {
  /** What the page is about. */
  readonly place: string;
  readonly tone: "good" | "warn" | "bad" | "unknown";
  readonly text: string;
  readonly connection: Connection;
  /** Prints another address of the page. */
  readonly command: string;
  /** True if a restarted server has another address, so that the page cannot reconnect. */
  readonly isAddressTemporary?: boolean;
  readonly children?: ComponentChildren;
};

/** The state of everything in one sentence, with details below; without a connection, what to do about that. */
export function Headline(props: Props): JSX.Element {
  const { place, connection, command, isAddressTemporary = false, children } = props;
  const { tone, text } = connection === "live" ? props : unconnected[connection];
  return (
    <header class={`verdict ${tone}`}>
      <p class="place">{place}</p>
      <h1 aria-live="polite">{text}</h1>
      {connection === "lost" && (
        <p>
          Showing the last known state.{" "}
          {!isAddressTemporary && "The page reconnects automatically."}
        </p>
      )}
      {(connection === "refused" || (connection === "lost" && isAddressTemporary)) && (
        <p>
          Run <code>{command}</code> in a terminal, and open the address that it prints.
        </p>
      )}
      {connection === "live" && children}
    </header>
  );
}

const unconnected = {
  connecting: { tone: "unknown", text: "Connecting..." },
  lost: { tone: "bad", text: "Coterie does not answer." },
  refused: { tone: "bad", text: "This browser is not signed in." },
} as const;
