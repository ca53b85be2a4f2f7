import type { Client } from "../../api/client/client.ts";
import { createFetchClient } from "../../api/client/fetch.ts";
import type { Route } from "../../api/route.ts";

/** Calls the routes that the server of this page offers, with the cookie of its session. */
export function createPageClient<Routes extends Route>(): Client<Routes> {
  return createFetchClient({ url: new URL(".", location.href).href });
}

/** Exchanges the token in the address for a session, and removes it from the address. An earlier session stays valid. */
export async function openSession(): Promise<void> {
  const token = location.hash.slice(1);
  if (token === "") return;
  history.replaceState(null, "", location.pathname);
  await fetch("session", { method: "POST", headers: { authorization: `Bearer ${token}` } });
}
