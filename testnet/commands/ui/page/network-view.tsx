/** The map, and beside it one of three panels, which decides what the map shows on top of the links. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { MapFrame } from "../../../../src/pages/shared/map-frame.tsx";
import type { WritePath } from "../messages.ts";
import { DhtPanel } from "./dht-panel.tsx";
import { Legend } from "./legend.tsx";
import type { Network } from "./links.ts";
import { LinksPanel } from "./links-panel.tsx";
import { NetworkMap } from "./network-map.tsx";
import { type ArrowKind, noOverlay } from "./overlay.ts";
import { overlayOfDht, useDht } from "./use-dht.ts";
import { overlayOfWrites } from "./write-overlay.ts";
import { WritePanel } from "./write-panel.tsx";

const tabs = ["Links", "Write", "DHT"] as const;
export type Tab = (typeof tabs)[number];

const arrowKinds: Readonly<Record<Tab, readonly ArrowKind[]>> = {
  Links: [],
  Write: ["gossip", "anti-entropy"],
  DHT: ["asked", "unanswered", "named", "found"],
};

type Props = {
  readonly network: Network;
  readonly paths: readonly WritePath[];
  readonly selected: ReadonlySet<number>;
  readonly select: (nodes: ReadonlySet<number>) => void;
  /** Undefined until the user has chosen one. */
  readonly tab: Tab | undefined;
  readonly setTab: (tab: Tab) => void;
};

export function NetworkView({ network, paths, selected, select, tab, setTab }: Props): JSX.Element {
  const { nodes } = network;
  const [chosen, setChosen] = useState(0);
  const [take, setTake] = useState(0);
  const shown = tab ?? (paths.length > 0 ? "Write" : "Links");
  const dht = useDht(shown === "DHT" ? chosen : undefined, nodes);
  const overlays = {
    Links: noOverlay,
    Write: overlayOfWrites(paths),
    DHT: overlayOfDht(dht, chosen, nodes),
  };
  const overlay = overlays[shown];
  const choose = (index: number): void => {
    setChosen(index);
    select(selected.symmetricDifference(new Set([index])));
  };
  const draw = (width: number): JSX.Element => (
    <>
      <NetworkMap
        network={network}
        width={width}
        overlay={overlay}
        take={take}
        selected={selected}
        choose={choose}
      />
      <Legend links={network.links} arrows={arrowKinds[shown]} />
    </>
  );
  return (
    <section class="network" aria-label="Network">
      <MapFrame draw={draw} />
      <div class="panel details">
        <div class="tabs">
          <div role="radiogroup" aria-label="Show on the map">
            {tabs.map((each) => (
              <label key={each}>
                <input
                  type="radio"
                  name="tab"
                  checked={each === shown}
                  onChange={() => setTab(each)}
                />
                {each}
              </label>
            ))}
          </div>
          {overlay.arrows.length > 0 && (
            <button type="button" class="replay" onClick={() => setTake(take + 1)}>
              Replay
            </button>
          )}
        </div>
        <div class="scroll" role="region" aria-label={shown} tabIndex={0}>
          {shown === "Links" && <LinksPanel network={network} />}
          {shown === "Write" && <WritePanel paths={paths} nodes={nodes} />}
          {shown === "DHT" && (
            <DhtPanel dht={dht} nodes={nodes} chosen={chosen} choose={setChosen} />
          )}
        </div>
      </div>
    </section>
  );
}
