import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, fieldsText, valueText } from "../../../cli/format.ts";
import {
  keyTypeOption,
  namespaceOption,
  type NamespaceOptions,
  prefixOption,
  startCursor,
} from "../../../cli/options.ts";
import type { Output } from "../../../cli/output.ts";
import { truncate } from "../../../cli/table.ts";
import type { WatchEvent } from "./watch.ts";

export function watchCommand(kv: Command): void {
  kv.command("watch")
    .summary("print changes as they happen")
    .description(
      "Prints one line per change with the key's state at that moment. By default these are keys written with and without --multi; an element of a set counts as a key. With --json, each line has a cursor; pass it to --cursor to continue after that change without missing any.",
    )
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .addOption(keyTypeOption())
    .option("--cursor <cursor>", "continue after this cursor")
    .option("--from-start", "print all existing keys first")
    .examples("coterie kv watch", "coterie kv watch --prefix config/ --from-start --json")
    .run(watch);
}

/** What the key holds, on one line. */
function contentText(event: WatchEvent): string {
  if (event.deleted) return "";
  if (event.values !== undefined) return event.values.map(valueText).join(" | ");
  if (event.fields !== undefined) return fieldsText(event.fields);
  const hasValue = event.value !== undefined || event.valueBase64 !== undefined;
  return hasValue ? valueText(event) : "";
}

const changeWords: Readonly<Record<string, readonly [now: string, gone: string]>> = {
  record: ["set", "rm"],
  set: ["add", "rm"],
  counter: ["count", "del"],
  log: ["append", "del"],
  doc: ["edit", "del"],
};

function eventLine(event: WatchEvent, out: Output): string {
  const [now, gone] = changeWords[event.type] ?? ["put", "del"];
  const what = event.deleted ? gone : now;
  const value = escapeText(contentText(event));
  const name = event.set === undefined ? event.key : `${event.set} ${event.element ?? ""}`;
  const key = escapeText(name);
  if (!out.tty) return [event.cursor, what, key, value].join("\t");
  const mark = out.paint(event.deleted ? "red" : "green", what);
  return `${mark}  ${truncate(`${key}  ${value}`.trimEnd(), Math.max(out.columns - 5, 20))}`;
}

type WatchOptions = NamespaceOptions & {
  readonly prefix?: string;
  readonly type?: string;
  readonly cursor?: string;
  readonly fromStart?: boolean;
};

async function watch({ client, out }: CommandContext, options: WatchOptions): Promise<void> {
  const { namespace: ns, prefix, type = "register,multi" } = options;
  const cursor = startCursor(options);
  const query = {
    ...(type === "all" ? {} : { types: type }),
    ...(prefix === undefined ? {} : { prefix }),
    ...(cursor === undefined ? {} : { cursor }),
  };
  for await (const event of client.stream("GET /v1/watch/{ns}", { ns, query })) {
    await (out.json ? out.printJsonLine(event) : out.printLine(eventLine(event, out)));
  }
}
