/** Each view has its own URL: `#/keys?ns=default&key=a`. */
import { useEffect, useState } from "preact/hooks";
import type { MemberView, NodeView } from "../messages.ts";
import type { Network } from "./network.ts";

export type Query = Readonly<Record<string, string | undefined>>;

/** What every view gets. */
export type ViewProps = {
  readonly network: Network;
  readonly node: NodeView;
  /** By peer id, with names that differ. */
  readonly members: ReadonlyMap<string, MemberView>;
  readonly query: Query;
};

export function linkTo(view: string, query: Query = {}): string {
  const given = Object.entries(query).filter((entry): entry is [string, string] => !!entry[1]);
  return `#/${view}${given.length === 0 ? "" : "?"}${new URLSearchParams(given).toString()}`;
}

/** Changes the address without adding to the browser's history. */
export function replaceAddress(view: string, query: Query): void {
  history.replaceState(null, "", linkTo(view, query));
  dispatchEvent(new Event("hashchange"));
}

export function useAddress(): { readonly view: string; readonly query: Query } {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = (): void => setHash(location.hash);
    update();
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  const [, view = "", search] = /^#\/([^?]*)\??(.*)$/.exec(hash) ?? [];
  return { view, query: Object.fromEntries(new URLSearchParams(search)) };
}
