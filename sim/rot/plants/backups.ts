/** Each of these plants takes one fix out, so that `--rot` must find the fault again. */
import type { Plant } from "../../planted-bugs.ts";

export const backupPlants: Readonly<Record<string, Plant>> = {};
