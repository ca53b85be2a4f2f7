/** Decides which key the page shows: the one that the user has chosen, or else the one that was written last. */
import { useState } from "preact/hooks";

const firstKey = "greeting";

export type ShownKey = {
  readonly key: string;
  readonly isFollowing: boolean;
  /** With undefined, the page follows the latest write again. */
  readonly choose: (key: string | undefined) => void;
  /** Keeps the key in place while the user types a value for it. */
  readonly hold: (isHeld: boolean) => void;
};

/** The chosen key is in the fragment of the address, so that it survives a reload. */
export function useShownKey(latest = firstKey): ShownKey {
  const [chosen, setChosen] = useState(
    () => new URLSearchParams(location.hash.slice(1)).get("key") ?? undefined,
  );
  const [held, setHeld] = useState<string>();
  const key = chosen ?? held ?? latest;
  return {
    key,
    isFollowing: chosen === undefined && held === undefined,
    choose: (next) => {
      setChosen(next);
      setHeld(undefined);
      const fragment = next ? `#${new URLSearchParams({ key: next }).toString()}` : "";
      history.replaceState(null, "", location.pathname + fragment);
    },
    hold: (isHeld) => setHeld(isHeld ? key : undefined),
  };
}
