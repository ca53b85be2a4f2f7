/** Gives all property tests the seed that vitest.config.ts has chosen. */
import * as fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["PROPERTY_SEED"]) });
