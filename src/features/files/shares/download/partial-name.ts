/** The name of the directory beside a target that holds its unfinished download. */
import { basename } from "node:path";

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
