/** The page's side of its server. The session is in `localStorage`, which unlike cookies belongs to one port. */
import type { Client } from "../../api/client/client.ts";
import { createFetchClient } from "../../api/client/fetch.ts";
import { refusalOf } from "../../api/client/request.ts";
import type { Route } from "../../api/route.ts";
import { parseExactly } from "../../api/stored-json.ts";

const storageKey = `session ${location.pathname}`;
const tokenPattern = /^#[0-9a-f]{64}$/;
/** For a browser that is set to store nothing. */
let unstored = "";

function session(): string {
  try {
    return unstored || (localStorage.getItem(storageKey) ?? "");
  } catch {
    return "";
  }
}

function setSession(secret: string): void {
  try {
    localStorage.setItem(storageKey, secret);
  } catch {
    unstored = secret;
  }
}

async function call<Reply>(method: string, path: string, secret = session()): Promise<Reply> {
  const response = await fetch(path, { method, headers: { authorization: `Bearer ${secret}` } });
  if (!response.ok) throw refusalOf(response.status, await response.text());
  return response.json();
}

/** Calls the routes that the server of this page offers, with its session. Stored JSON values stay text, as `StoredJson`. */
export function createPageClient<Routes extends Route>(): Client<Routes> {
  return createFetchClient({
    url: new URL(".", location.href).href,
    parse: parseExactly,
    get token() {
      return session();
    },
  });
}

/** Exchanges the token in the address for a session, which replaces this browser's earlier one, and removes it from the address. */
export async function openSession(): Promise<void> {
  // an address that is pasted into the open page differs only in its fragment
  addEventListener("hashchange", () => tokenPattern.test(location.hash) && location.reload());
  if (!tokenPattern.test(location.hash)) return;
  const [token, earlier] = [location.hash.slice(1), session()];
  history.replaceState(null, "", location.pathname);
  try {
    setSession((await call<{ session: string }>("POST", "session", token)).session);
    if (earlier !== "") await call("DELETE", "session", earlier);
  } catch {
    // the earlier session may still be valid; without any, the page says what to run
  }
}

export async function closeSession(): Promise<void> {
  await call("DELETE", "session");
  setSession("");
}

/** Lets the browser save the reply of a route as a file. */
export async function download(target: string, name: string): Promise<void> {
  const query = new URLSearchParams({ target, name });
  const { url } = await call<{ url: string }>("POST", `downloads?${query.toString()}`);
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
}
