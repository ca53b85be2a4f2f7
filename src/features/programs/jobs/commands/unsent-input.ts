/** Refuses commands that expect files or standard input which their job would not get. */
import { existsSync, fstatSync } from "node:fs";
import { basename, isAbsolute, normalize, resolve, sep } from "node:path";
import type { Io } from "../../../../cli/output.ts";
import { settledWithin } from "../../../../core/concurrency.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { unlessFailing } from "../../../../host/files.ts";
import { isReadByCaller } from "../../../../host/platform/processes/shared-input.ts";
import { quote } from "../../../../host/platform/shell.ts";
import { systemClock } from "../../../../host/system.ts";
import { jobLimits } from "../limits.ts";
import { stdinName } from "../protocol.ts";

/** Throws `USAGE` if the command names a local file by a path that does not exist in the job. */
export function checkNamedFiles(words: readonly string[], inputs: readonly string[]): void {
  const paths = inputs.filter((input) => input !== stdinName && existsSync(input));
  const names = new Set([...paths.map(nameInJob), ...inputs.map((input) => basename(input))]);
  // An input may also be named inside the script of `sh -c`, or after `--option=`.
  const mentioned = words.flatMap((word) => [word, ...word.split(/[\s"'=<;|]+/)]).filter(Boolean);
  const isMissing = (path: string): boolean => !names.has(normalize(path).split(sep)[0]!);
  // A command that also uses the right name may create the other path itself.
  const renamed = paths.find(
    (path) =>
      mentioned.some((word) => isMissing(word) && isWithin(word, path)) &&
      !mentioned.some((word) => isWithin(word, nameInJob(path))),
  );
  if (renamed !== undefined) {
    throw new CoterieError(
      "USAGE",
      `in the job, the input ${renamed} is named ${nameInJob(renamed)}`,
      {
        hint: "use that name in the command",
      },
    );
  }
  const [program = ""] = words;
  if (!program.includes("/") || isAbsolute(program) || !existsSync(program)) return;
  if (!isMissing(program)) return;
  const isAbove = normalize(program).startsWith("..");
  const input = isAbove ? program : normalize(program).split(sep)[0]!;
  const rename = isAbove ? `, and run it as ${quote(`./${basename(program)}`)}` : "";
  throw new CoterieError("USAGE", `the job starts in an empty directory, without ${program}`, {
    hint: `add --in ${quote(input)}${rename}`,
  });
}

function nameInJob(path: string): string {
  return basename(resolve(path));
}

function isWithin(word: string, path: string): boolean {
  return normalize(`${word}/`).startsWith(normalize(`${path}/`));
}

/** Aborted with a `USAGE` error when standard input turns out to have data. */
export type StdinWatch = Disposable & { readonly signal: AbortSignal };

/**
 * Only data tells a pipeline from the idle pipe that ssh, CI or a parent process leaves open. This waits briefly for data or the end of the
 * input, and rejects with `USAGE` on data. It then keeps watching, for a writer that is slower.
 */
export async function watchUnsentStdin({ stdin, env }: Io): Promise<StdinWatch> {
  const { fd } = stdin as { readonly fd?: number };
  const found = fd === undefined ? undefined : unlessFailing(() => fstatSync(fd));
  const stop = new AbortController();
  const leftAlone = { signal: stop.signal, [Symbol.dispose]: () => undefined };
  const hookInode = /\d+/.exec(env["COTERIE_HOOK_INPUT"] ?? "")?.[0];
  const isOfHook = found?.isFIFO() === true && found.ino === Number(hookInode);
  if (stdin.isTTY || isOfHook || (found && (await isReadByCaller(fd!)))) return leftAlone;
  if (found?.isFile()) {
    if (found.size > 0) throw unsentError();
    return leftAlone;
  }
  const { promise: isKnown, resolve: onKnown } = Promise.withResolvers<void>();
  const onData = (chunk: Buffer): void => {
    if (/^\r?\n$/.test(chunk.toString("latin1"))) return; // Enter was pressed in an ssh session.
    stop.abort(unsentError());
    stdin.destroy();
    onKnown();
  };
  stdin.on("data", onData).on("end", onKnown).on("error", onKnown);
  const { pipelineWaitMs, socketWaitMs } = jobLimits;
  await settledWithin(systemClock, found?.isSocket() ? socketWaitMs : pipelineWaitMs, isKnown);
  stop.signal.throwIfAborted();
  return { signal: stop.signal, [Symbol.dispose]: () => void stdin.destroy() };
}

function unsentError(): CoterieError {
  return new CoterieError("USAGE", "the job would not get this command's standard input", {
    hint: "send it with --in -, or leave it out with </dev/null",
  });
}
