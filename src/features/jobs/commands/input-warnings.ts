/** Warns of commands that expect files or input which their job will not have. */
import { existsSync, fstatSync } from "node:fs";
import { basename, isAbsolute, normalize, resolve, sep } from "node:path";
import { unlessFailing } from "../../../host/files.ts";
import { quote } from "../../../host/platform/shell.ts";
import { stdinName } from "../protocol.ts";

/** `stdinFd` is undefined for a stream without a descriptor. */
export function inputWarnings(
  words: readonly string[],
  inputs: readonly string[],
  stdinFd: number | undefined,
): string[] {
  const paths = inputs.filter((input) => input !== stdinName && existsSync(input));
  const names = new Set([...paths.map(nameInJob), ...inputs.map((input) => basename(input))]);
  // An input may also be named inside the script of `sh -c`, or after `--option=`.
  const mentioned = words.flatMap((word) => [word, ...word.split(/[\s"'=<;|]+/)]).filter(Boolean);
  const isMissing = (path: string): boolean => !names.has(normalize(path).split(sep)[0]!);
  const renamed = paths.filter((path) =>
    mentioned.some((word) => isMissing(word) && isWithin(word, path)),
  );
  const warnings = renamed.map(
    (path) => `in the job, the input ${path} is named ${nameInJob(path)}`,
  );
  const [program = ""] = words;
  const isLocal = program.includes("/") && !isAbsolute(program) && existsSync(program);
  if (isLocal && isMissing(program) && !renamed.some((path) => isWithin(program, path))) {
    const input = normalize(program).startsWith("..") ? program : normalize(program).split(sep)[0]!;
    warnings.push(
      `the job starts in an empty directory; to send ${program}, add --in ${quote(input)}`,
    );
  }
  if (!inputs.includes(stdinName) && stdinFd !== undefined && mayHaveData(stdinFd))
    warnings.push("the job does not get this command's standard input; to send it, add --in -");
  return warnings;
}

function nameInJob(path: string): string {
  return basename(resolve(path));
}

function isWithin(word: string, path: string): boolean {
  return normalize(`${word}/`).startsWith(normalize(`${path}/`));
}

/** Terminals, `/dev/null` and the sockets that parent processes leave open do not count. */
function mayHaveData(fd: number): boolean {
  const found = unlessFailing(() => fstatSync(fd));
  return found !== undefined && (found.isFIFO() || (found.isFile() && found.size > 0));
}
