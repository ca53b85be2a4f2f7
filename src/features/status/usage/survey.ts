import type { DiskMeter } from "../../../host/disk/disk-meter.ts";
import type { FeatureContext } from "../../framework/feature.ts";

/** What the parts of one report share. */
export type Survey = FeatureContext & { readonly meter: DiskMeter; readonly signal: AbortSignal };
