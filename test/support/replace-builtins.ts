import { syncBuiltinESMExports } from "node:module";
import { onTestFinished } from "vitest";

/** Replaces functions of one of Node's modules, such as `fs`, for `src` too, until the result is disposed or the test ends. */
export function replaceBuiltins<T extends object>(
  module: T,
  replacements: { [Name in keyof T]?: (...given: any[]) => unknown },
): Disposable {
  const names = Object.keys(replacements) as (keyof T)[];
  const originals = Object.fromEntries(names.map((name) => [name, module[name]]));
  const assign = (functions: object): void => {
    Object.assign(module, functions);
    syncBuiltinESMExports();
  };
  assign(replacements);
  onTestFinished(() => assign(originals));
  return { [Symbol.dispose]: () => assign(originals) };
}
