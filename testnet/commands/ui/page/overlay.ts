/** What a write or a lookup adds to the map. Things appear in the order of their `step`, which is slower than they happened. */

import type { Colour } from "../messages.ts";

export type ArrowKind = "gossip" | "anti-entropy" | "asked" | "unanswered" | "named" | "found";

export type Arrow = {
  /** An arrow is animated when its id is new. */
  readonly id: string;
  readonly from: number;
  readonly to: number;
  readonly kind: ArrowKind;
  readonly step: number;
  readonly colour: Colour;
};

/** The label of a node. */
export type Note = {
  readonly id: string;
  readonly text: string;
  /** Left out on a crowded map. */
  readonly detail?: string | undefined;
  readonly step: number;
  /** Fills the node, if it is given. */
  readonly colour?: Colour;
  /** True for the node at which the write or the lookup began. */
  readonly isOrigin?: boolean;
};

export type Overlay = {
  readonly arrows: readonly Arrow[];
  /** By the index of the node. */
  readonly notes: ReadonlyMap<number, Note>;
};

export const noOverlay: Overlay = { arrows: [], notes: new Map() };
