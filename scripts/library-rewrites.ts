/** Changes to libraries as they are bundled. docs/internals/dependencies.md lists them. */
import type { Plugin } from "rolldown";

type Replacement = readonly [pattern: RegExp, text: string];

/** Fails the build unless the file is bundled and every pattern matches. */
export function rewrite(file: RegExp, ...replacements: readonly Replacement[]): Plugin {
  const fix = "update scripts/library-rewrites.ts";
  return {
    name: "library-rewrite",
    transform: {
      filter: { id: file },
      handler(code, id) {
        for (const [pattern, text] of replacements) {
          if (code.search(pattern) < 0) this.error(`${id} does not contain ${pattern}; ${fix}`);
          code = code.replace(pattern, text);
        }
        return code;
      },
    },
    generateBundle() {
      const isBundled = [...this.getModuleIds()].some((id) => file.test(id));
      if (!isBundled) this.error(`no bundled file matches ${file}; ${fix}`);
    },
  };
}

/** Commander loads `child_process` for external subcommands, which Coterie does not have. */
export const leanCommander: Plugin = rewrite(
  /commander[\\/]lib[\\/]command\.js$/,
  [/import childProcess from 'node:child_process';/, ""],
  [/childProcess\./g, "process.getBuiltinModule('node:child_process')."],
);

/** Only kad-dht's table refresh reads these numbers, and `skipTableRefresh` turns it off. */
export const leanDht: Plugin = rewrite(/kad-dht[\\/].*generated-prefix-list\.js$/, [
  /export default \[[\d\s,]+\]/,
  "export default []",
]);
