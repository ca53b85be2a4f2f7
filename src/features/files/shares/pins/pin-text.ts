/** How the commands show pins. */
import { humanBytes } from "../../../../cli/format.ts";
import type { Column } from "../../../../cli/table.ts";
import type { PinView } from "../schemas.ts";

function stateText({ state, follows, isHere, isNameUnknown }: PinView): string {
  const words = {
    current: "current",
    outdated: "outdated",
    removed: "share removed",
    unnamed: isNameUnknown ? "name unknown" : "by CID",
  };
  return [words[state], follows && "following", !isHere && "not fetched"]
    .filter(Boolean)
    .join(", ");
}

export const pinText = (pin: PinView): string => `${pin.root} (${stateText(pin)})`;

export const pinColumns: readonly Column<PinView>[] = [
  { title: "PIN", plain: ({ name }) => name ?? "-", widthMax: 40 },
  { title: "SIZE", plain: ({ bytes }) => String(bytes), human: ({ bytes }) => humanBytes(bytes) },
  { title: "STATE", plain: stateText },
  { title: "ROOT", plain: ({ root }) => root },
];
