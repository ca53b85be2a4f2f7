/** The flags of `kv put` and `kv del`. */
import { InvalidArgumentError, Option } from "commander";
import type { PutOptions } from "../../../api/client/write-options.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { plural } from "../../../cli/format.ts";
import { countTo } from "../../../cli/options.ts";
import { durationMs } from "../../../core/units.ts";
import { kvLimits } from "./limits.ts";

export type WriteFlags = { readonly copies?: number; readonly ttl?: number };

export function copiesOption(): Option {
  const description = "wait until this many other members have it on disk";
  return new Option("--copies <count>", description).argParser(countTo(kvLimits.copiesMax));
}

export function parseTtl(text: string): number {
  const ms = durationMs(text);
  if (ms !== undefined && ms <= kvLimits.lifetimeMsMax) return ms;
  throw new InvalidArgumentError("It must be a time from 1ms to 3650d, such as 30s or 10m.");
}

export function writeOptionsOf(call: CommandContext, { copies, ttl }: WriteFlags): PutOptions {
  return { copies, ttlMs: ttl, timeoutMs: call.timeoutMs() };
}

/** Returns the end of the line that reports a successful write. */
export function copiesNote({ copies }: WriteFlags): string {
  return copies === undefined ? "" : `; confirmed by ${plural(copies, "other member")}`;
}
