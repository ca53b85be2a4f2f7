/** Transfers of blocks between members. Shares, folders and keepers have their rate limits and the thread that hashes in common. */
import type { Feature } from "../../framework/feature.ts";
import { createRateLimiters, type RateLimiters } from "./transfer.ts";
import { HashThread } from "./verify.ts";

export type TransferTools = { readonly hasher: HashThread; readonly rateLimiters: RateLimiters };

export const feature: Feature<TransferTools> = {
  name: "block transfer",
  start({ clock, config }) {
    const hasher = new HashThread();
    const rateLimiters = createRateLimiters(clock, () => config().files);
    return { api: { hasher, rateLimiters }, stop: () => hasher.stop() };
  },
};
