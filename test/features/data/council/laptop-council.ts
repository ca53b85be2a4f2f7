/** A council of real daemons in which `deployed` is `v1`. */
import type { TestContext } from "vitest";
import { createCouncil } from "../../../../harness/council.ts";
import { foundGroup, type Laptop } from "../../../support/laptops.ts";

/** Test files run side by side, so each has its own ports. */
export function councilFounder(firstPort: number) {
  return async function foundCouncil<const Names extends readonly string[]>(
    context: TestContext,
    names: Names,
    build?: string,
  ): Promise<{ [Index in keyof Names]: Laptop }> {
    const group = await foundGroup(context, names, { firstPort, ...(build && { build }) });
    const [first, ...others] = (group as readonly Laptop[]).map(({ daemon }) => daemon);
    await createCouncil(first!, ...others);
    await group[0]!.run("cas put deployed v1");
    return group;
  };
}

export const deployed = async (laptop: Laptop) => (await laptop.attempt("cas get deployed")).out;
export const status = async (laptop: Laptop) =>
  (await laptop.attempt("status")).out.replaceAll(/\s+/g, " ");
