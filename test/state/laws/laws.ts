/** The laws of the state as properties. See test/README.md. */
import type { Property } from "fast-check";
import type { MergeClass } from "../../../src/state/format/entry.ts";
import { docLaws } from "./document-laws.ts";
import { formatLaws } from "./format-laws.ts";
import { crowdLaws, mergeLaws } from "./merge-laws.ts";
import { orderLaws } from "./order-laws.ts";
import { valueLaws } from "./value-laws.ts";

export type Law = { readonly name: string; readonly property: Property<unknown> };

const classNames: Readonly<Record<MergeClass, string>> = {
  1: "lastWriterWins",
  2: "multiValue",
  3: "perWriter",
  4: "appendOnly",
};

const entryClasses = [1, 2, 3, 4] as const;

function ofEachClass(laws: (entryClass: MergeClass) => readonly Law[]): Law[] {
  return entryClasses.flatMap((entryClass) =>
    laws(entryClass).map(({ name, property }) => ({
      name: `${classNames[entryClass]}: ${name}`,
      property,
    })),
  );
}

export const lawsOfOrder: readonly Law[] = ofEachClass(orderLaws);
export const lawsOfMerge: readonly Law[] = ofEachClass(mergeLaws);
export const lawsOfCrowds: readonly Law[] = ofEachClass(crowdLaws);
export const lawsOfFormats: readonly Law[] = formatLaws;
export const lawsOfValues: readonly Law[] = valueLaws;
export const lawsOfDocuments: readonly Law[] = docLaws;
