import type { Machine } from "../src/core/ports.ts";

export const pluggedIn: Machine = { isOnBattery: false, isMetered: false };
