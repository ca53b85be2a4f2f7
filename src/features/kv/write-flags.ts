/** The flags that `kv put` and `kv del` share. */
import { Option } from "commander";
import type { WriteOptions } from "../../api/client/write-options.ts";
import type { CommandContext } from "../../cli/context.ts";
import { plural } from "../../cli/format.ts";
import { countTo } from "../../cli/options.ts";
import { kvLimits } from "./limits.ts";

export type WriteFlags = { readonly copies?: number };

export function copiesOption(): Option {
  const description = "wait until this many other members have it on disk";
  return new Option("--copies <count>", description).argParser(countTo(kvLimits.copiesMax));
}

export function writeOptionsOf(call: CommandContext, { copies }: WriteFlags): WriteOptions {
  return { copies, timeoutMs: call.timeoutMs() };
}

/** Returns the end of the line that reports a successful write. */
export function copiesNote({ copies }: WriteFlags): string {
  return copies === undefined ? "" : `; confirmed by ${plural(copies, "other member")}`;
}
