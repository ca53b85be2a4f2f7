import type { ModeFlag } from "./modes.ts";
import type { OperationKind } from "./plan.ts";

/** How test/sim/planted-bugs.slow.test.ts finds a bug, with `--nodes 3`. */
export type Detection = {
  readonly mode: readonly `--${ModeFlag}`[];
  readonly seed: number;
  /** How many seeds to try from `seed` on, since changes shift schedules. */
  readonly seedsMax: number;
  readonly violation: RegExp;
  /** A rare operation that the bug depends on. Seeds whose plans lack it are not run. */
  readonly needs?: OperationKind;
};

type Edit = { readonly file: string; readonly from: string; readonly to: string };
export type Plant = (Edit | { readonly file?: undefined }) & { readonly found: Detection };
