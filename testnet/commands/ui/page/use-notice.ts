import { useState } from "preact/hooks";
import type { NodeView } from "../messages.ts";

/** State for the result of an action. The result is dropped as soon as `context` changes, since it may no longer be true. */
export function useNotice<Notice>(
  context: string,
): [Notice | undefined, (notice: Notice | undefined) => void] {
  const [notice, setNotice] = useState<Notice>();
  const [seen, setSeen] = useState(context);
  if (seen === context) return [notice, setNotice];
  setSeen(context);
  setNotice(undefined);
  return [undefined, setNotice];
}

/** Changes when a node stops, pauses or comes back. */
export function statesOf(nodes: readonly NodeView[]): string {
  return nodes.map(({ state }) => state).join();
}
