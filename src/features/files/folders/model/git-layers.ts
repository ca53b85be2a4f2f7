/** The files of git that govern the entries of a directory, and their precedence (https://git-scm.com/docs/gitignore). */

export type GitPatterns = {
  readonly id: string;
  /** True if the path's last pattern ignores it, false if that is an exception, and undefined if it has none. */
  verdictOf(path: string, isDirectory: boolean): boolean | undefined;
  /** The same patterns without the blankets of a directory below theirs. */
  sparing(directory: string): GitPatterns;
};

/** A path is ignored if some choice among the versions of each layer ignores it. */
export type Layer<Patterns extends GitPatterns = GitPatterns> = {
  readonly directory: string;
  readonly versions: readonly Patterns[];
  /** The excludes of a working copy are its last layer, so their exceptions overrule no layer around it. */
  readonly isExcludes?: boolean;
};

export const pathBelow = ({ directory }: Layer, path: string): string =>
  directory === "" ? path : path.slice(directory.length + 1);

/** The layer that ignores the path, if one does. `layers` has the nearest first. */
export function ignoringLayer<Each extends Layer>(
  layers: readonly Each[],
  path: string,
  isDirectory: boolean,
): Each | undefined {
  for (const layer of layers) {
    const below = pathBelow(layer, path);
    const verdicts = layer.versions.map((each) => each.verdictOf(below, isDirectory));
    if (verdicts.includes(true)) return layer;
    if (!verdicts.includes(undefined) && layer.isExcludes !== true) return undefined;
  }
  return undefined;
}
