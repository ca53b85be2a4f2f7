import { existsSync, realpathSync } from "node:fs";

/**
 * Homebrew deletes `Cellar/NAME/VERSION` after an upgrade, and points `opt/NAME` at the new version. npx runs a checkout through a link in
 * npm's cache, which may be cleared.
 */
export function lastingPath(path: string): string {
  if (/[\\/]_npx[\\/]/.test(path) && existsSync(path)) return realpathSync(path);
  const linked = path.replace(/\/Cellar\/([^/]+)\/[^/]+\//, "/opt/$1/");
  return existsSync(linked) ? linked : path;
}
