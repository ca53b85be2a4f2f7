import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, humanBytes, plural } from "../../../../cli/format.ts";
import { showProgress } from "../../../../cli/stream-progress.ts";
import { exitCodes } from "../../../../core/errors.ts";
import type { Verification } from "../schema.ts";
import { findFolders } from "./find-folder.ts";

type Result = Verification & { readonly name: string };

const isFault = ({ kind }: Verification["findings"][number]): boolean =>
  kind === "damaged" || kind === "unreadable";

export async function verify(
  call: CommandContext,
  given: string | undefined,
  { repair = false }: { readonly repair?: boolean },
): Promise<number> {
  const { client, out } = call;
  const folders: Result[] = [];
  for (const { name } of await findFolders(call, given)) {
    const events = client.stream("POST /v1/folders/{name}/verify", { name, query: { repair } });
    folders.push({ name, ...(await showProgress(call, events)) });
    if (!out.json) await printResult(call, folders.at(-1)!, repair);
  }
  if (out.json) await out.printJson({ folders });
  if (folders.length === 0) out.noteUnlessJson("No folders.");
  return folders.some(({ findings }) => findings.some(isFault)) ? exitCodes.error : exitCodes.ok;
}

async function printResult(call: CommandContext, result: Result, repair: boolean): Promise<void> {
  const { name, files, bytes, findings } = result;
  const verdict = findings.length === 0 ? "; all match their records" : "";
  await call.out.printLine(
    `${name}: ${plural(files, "file")}, ${humanBytes(bytes)} read${verdict}`,
  );
  for (const { path, kind, reason } of findings)
    await call.out.printLine(escapeText(`${kind.padEnd(12)}${path}: ${reason}`));
  if (!findings.some(({ kind }) => kind === "damaged")) return;
  const step = repair
    ? "Damaged files are fetched again once a member with an intact copy is online."
    : `To fetch the damaged files again, run: ${call.commandLine(`folder verify ${name} --repair`)}`;
  call.out.note(
    `${step}\nIf you changed one on purpose, send it with: ${call.commandLine("folder keep FILE")}`,
  );
}
