/** The name of the directory beside a target that holds its unfinished download. */
import { basename } from "node:path";
import { CoterieError, quotePath } from "../../../../core/errors.ts";

/** Synchronized folders ignore names that end with a tilde. */
const suffix = ".partial~";

const prefixOf = (target: string): string => `.${basename(target).slice(0, 64).toWellFormed()}.`;

export function partialName(target: string, id: string): string {
  return `${prefixOf(target)}${id}${suffix}`;
}

export function isPartialName(target: string, name: string): boolean {
  const id = name.slice(prefixOf(target).length, -suffix.length);
  return /^[0-9a-f]+$/.test(id) && name === partialName(target, id);
}

export function withPartialHint(
  { code, message, hint }: CoterieError,
  directory: string,
): CoterieError {
  const kept = `the next get to this path continues from ${quotePath(directory)}; delete that to give up`;
  return new CoterieError(code, message, { hint: hint === undefined ? kept : `${hint}; ${kept}` });
}
