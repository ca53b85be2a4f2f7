import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanCount, plural } from "../../../cli/format.ts";
import { quote } from "../../../cli/next-steps.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Difference, NamespaceUndo, UndoRequest } from "./schema.ts";

const shownMax = 20;

export async function undo(call: CommandContext, ns: string, options: UndoRequest): Promise<void> {
  const { client, out } = call;
  const { replace = [], newReaders = false } = options;
  const input = { ns, json: { replace, newReaders }, timeoutMs: Infinity };
  const result = await client.request("POST /v1/namespaces/{ns}/undo", input);
  const { name, from, written, unchanged, differences, gap, revived } = result;
  if (revived && !out.json) return printRevival(call, name, revived);
  const replacing = (some: readonly Difference[]): string => {
    const keys = [...new Set(some.slice(0, shownMax).map(({ key }) => `--replace ${quote(key)}`))];
    return `namespace undo ${quote(from)}${newReaders ? " --new-readers" : ""} ${keys.join(" ")}`;
  };
  if (out.json) await out.printJson(result);
  else {
    const rest = unchanged > 0 ? `, ${humanCount(unchanged)} unchanged` : "";
    await out.printWrapped(
      `${plural(written, "entry", "entries")} restored to ${name} from ${from}${rest}`,
    );
  }
  for (const line of [...differenceLines(result), ...accessLines(call, result)])
    out.noteUnlessJson(escapeText(line));
  const unseen = differences.filter(({ isUnseen }) => isUnseen);
  if (unseen.length > 0) {
    throw new CoterieError("PARTIAL", `writes that may be only in ${from} were not restored`, {
      hint: `read them with -n ${quote(from)}; to overwrite the values in ${name}, run: coterie ${replacing(unseen)}; to give them up, run: coterie namespace purge ${quote(from)} --force`,
    });
  }
  if (differences.length > 0) {
    const command = call.commandLine(replacing(differences));
    out.noteUnlessJson(escapeText(`To overwrite them with the values of the copy: ${command}`));
  }
  if (gap) throw new CoterieError("PARTIAL", gap.message, { hint: gap.fix });
}

async function printRevival(
  call: CommandContext,
  name: string,
  { keepers, next }: NonNullable<NamespaceUndo["revived"]>,
): Promise<void> {
  const { out } = call;
  const text = `${name} is back, with the access that it had, and its sealed copy on ${keepers.join(", ")}`;
  await out.printWrapped(escapeText(text));
  if (next !== undefined) out.note(`Get its data with: ${call.commandLine(next)}`);
}

function* differenceLines({ name, differing, differences }: NamespaceUndo): Generator<string> {
  if (differing === 0) return;
  yield `${name} has changed or deleted ${plural(differing, "key")}, and stays as it is there:`;
  for (const { type, key, isUnseen } of differences.slice(0, shownMax))
    yield `  ${type} ${key}${isUnseen ? " (the manager may not have seen the copy's value)" : ""}`;
  if (differing > shownMax) yield `  and ${humanCount(differing - shownMax)} more`;
}

function* accessLines(call: CommandContext, result: NamespaceUndo): Generator<string> {
  const { isCreated, needsJoin, formerWriters, formerReaders } = result;
  if (!isCreated) return;
  const name = quote(result.name);
  const allow = (who: readonly string[], flag: string): string =>
    `  ${call.commandLine(`namespace allow ${name} ${who.map(quote).join(" ")} ${flag}`)}`;
  yield `${result.name} is a new namespace, which only this node can read. Allow others with:`;
  if (formerWriters.length > 0) yield allow(formerWriters, "--write");
  if (formerReaders.length > 0) yield allow(formerReaders, "--read");
  if (formerWriters.length + formerReaders.length === 0) yield allow(["MEMBER"], "--write");
  if (needsJoin) yield `Then, on their machines: coterie namespace join ${name}`;
}
