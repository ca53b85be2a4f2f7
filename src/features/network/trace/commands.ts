import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import { namespaceOption, type NamespaceOptions } from "../../../cli/options.ts";
import { openOutputFile } from "../../../cli/output-file.ts";
import { encodeUtf8 } from "../../../core/codec.ts";
import { toOtlp } from "./otlp.ts";
import type { Trace } from "./schema.ts";
import { columnsFor, precisionOf, summaryOf } from "./timeline.ts";

type TraceOptions = NamespaceOptions & { readonly element?: string; readonly otlp?: string };

export function traceCommand(command: Command): void {
  command
    .description(
      "Follows the latest write to the key through the network: when each member received it and from which peer, and when it was on disk there. Times count from the write and are corrected for clock offsets.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .addOption(namespaceOption())
    .option("--element <element>", "follow this element of the set")
    .option("--otlp <file>", "write the trace to a file for Jaeger or Tempo (OTLP/JSON)")
    .examples("coterie trace hello", "coterie trace hello --otlp trace.json")
    .run(trace);
}

async function trace(
  { client, out }: CommandContext,
  key: string,
  { namespace: ns, element, otlp }: TraceOptions,
): Promise<void> {
  const query = element === undefined ? {} : { element };
  const found = await client.request("GET /v1/trace/{ns}/{key}", { ns, key, query });
  if (otlp !== undefined) await writeOtlp(found, otlp);
  if (out.json) return out.printJson(found);
  if (out.tty) await out.printWrapped(`${escapeText(summaryOf(found))}\n`);
  await out.printTable(columnsFor(found, out.tty), found.members);
  if (out.tty) await out.printWrapped(`\n${precisionOf(found)}`);
}

async function writeOtlp(found: Trace, path: string): Promise<void> {
  const file = await openOutputFile(path);
  try {
    await file.write(encodeUtf8(`${JSON.stringify(toOtlp(found))}\n`));
    await file.finish();
  } catch (error) {
    await file.abort();
    throw error;
  }
}
