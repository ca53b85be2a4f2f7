/** Plugins do not reach the daemon's classes. A test that has to, such as to play a hostile member, adds a built-in feature. */
import type { Feature } from "../../src/features/framework/feature.ts";
import { builtInFeatures } from "../../src/features/index.ts";

/** Export the result as `feature`, name the module in the setting `plugins`, and start the daemon with the build `fromSource`. */
export function asBuiltIn(feature: Feature) {
  (builtInFeatures as Feature[]).push(feature);
  return { name: `${feature.name}-loader`, start: () => ({}) };
}
