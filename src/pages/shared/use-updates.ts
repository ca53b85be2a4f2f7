import { useEffect, useState } from "preact/hooks";
import type { UntypedClient } from "../../api/client/request.ts";
import { toCoterieError } from "../../core/errors.ts";
import { createPageClient } from "./client.ts";

/** `refused`: there is no session. `lost`: the server does not answer; the page tries again. */
export type Connection = "connecting" | "live" | "lost" | "refused";

const retryMs = 1_000;
const client = createPageClient() as UntypedClient;

/**
 * Follows the stream `v1/updates` while the page is visible. A hidden page has no connection, and costs the server nothing. `apply`
 * returns the state after an update.
 */
export function useUpdates<State>(
  initial: State,
  apply: (before: State, update: unknown) => State,
): { readonly state: State; readonly connection: Connection } {
  const [state, setState] = useState(initial);
  const [connection, setConnection] = useState<Connection>("connecting");
  useEffect(() => {
    let closed = new AbortController();
    const read = async (signal: AbortSignal): Promise<Connection> => {
      try {
        for await (const update of client.stream("GET /v1/updates", { signal })) {
          setConnection("live");
          setState((before) => apply(before, update));
        }
        return "lost";
      } catch (error) {
        return toCoterieError(error).code === "REFUSED" ? "refused" : "lost";
      }
    };
    const follow = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        const end = await read(signal);
        if (!signal.aborted) setConnection(end);
        if (end === "refused") return;
        await new Promise((resolve) => void setTimeout(resolve, retryMs));
      }
    };
    const restart = (): void => {
      closed.abort();
      closed = new AbortController();
      if (!document.hidden) void follow(closed.signal);
    };
    restart();
    document.addEventListener("visibilitychange", restart);
    addEventListener("storage", restart); // another tab has signed in or out
    return () => {
      document.removeEventListener("visibilitychange", restart);
      removeEventListener("storage", restart);
      closed.abort();
    };
  }, []);
  return { state, connection };
}
