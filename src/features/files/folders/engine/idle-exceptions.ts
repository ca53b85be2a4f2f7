/** Finds the exceptions such as `!data/` that include nothing, since git ignores the files below by name or in a file further down. */
import type { Found } from "../disk/listings.ts";
import { anyName, escapeGlob } from "../model/glob.ts";
import { type IgnoreRules, isIgnoreFile, patternsIn, RuleSet } from "../model/ignore-rules.ts";
import { childOf, isReserved, parentOf } from "../model/paths.ts";
import type { Mistake } from "../model/pattern-mistakes.ts";
import { ignoringLayer } from "../model/git-layers.ts";
import { patternsBelow } from "../model/rule-text.ts";

export class IdleExceptions {
  /** By scanned directory: the directory that such an exception names, and a path that stays ignored. */
  readonly #found = new Map<string, { readonly asked: string; readonly path: string }>();

  /** `children` must include the ignored ones. */
  onScanned(
    rules: IgnoreRules,
    directory: string,
    children: readonly (readonly [string, Found])[],
  ): void {
    this.#found.delete(directory);
    let asked = rules.text.includes("!") ? directory : "";
    while (asked !== "" && !rules.asksFor(asked)) asked = parentOf(asked);
    if (asked === "" || includesSomething(rules, asked)) return;
    const ignored = children.find(([path, { kind }]) => {
      const isOwn =
        isReserved(path) || rules.ownVerdictOf(path, kind === "directory") !== undefined;
      return !isOwn && ignoringLayer(rules.layersIn(directory), path, kind === "directory");
    });
    if (ignored !== undefined) this.#found.set(directory, { asked, path: ignored[0] });
  }

  /** Call it when the rules below a directory change, since a scan follows. */
  forgetBelow(top: string): void {
    for (const directory of this.#found.keys())
      if (top === "" || `${directory}/`.startsWith(`${top}/`)) this.#found.delete(directory);
  }

  /** `texts` has all files with rules, by path. */
  *mistakes(texts: () => ReadonlyMap<string, string>, foldsCase: boolean): Generator<Mistake> {
    const examples = new Map(this.#found.values().map(({ asked, path }) => [asked, path]));
    for (const [asked, path] of examples) {
      for (const [file, text] of [...texts()].filter(([each]) => isIgnoreFile(each))) {
        const pattern = patternsIn(text).find((line) => {
          const fromTop = [...patternsBelow(parentOf(file), line)].join("\n");
          return new RuleSet(fromTop, { foldsCase }).verdictOf(asked, true) === false;
        });
        const below = escapeGlob(asked.slice(file.lastIndexOf("/") + 1));
        const fix = `it includes nothing, and git still ignores ${path}; add a line for such files, or !/${below}/** for all`;
        if (pattern !== undefined) yield { file, pattern, fix };
      }
    }
  }
}

/** True if the directory, or all that it has, would be ignored without the exception. */
function includesSomething(rules: IgnoreRules, directory: string): boolean {
  const parent = parentOf(directory);
  const anyChild = childOf(directory, `${anyName}.${anyName}`);
  return (
    rules.ownVerdictOf(childOf(parent, anyName), true) === true ||
    ignoringLayer(rules.layersIn(parent), directory, true) !== undefined ||
    ignoringLayer(rules.keepingBlankets().layersIn(directory), anyChild, true) !== undefined
  );
}
