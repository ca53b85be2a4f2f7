#!/usr/bin/env node
// Old versions of Node must be able to parse this file, so that it can refuse them.
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

const here = (path) => fileURLToPath(new URL(path, import.meta.url));

checkNode();
await start();

/** npm only warns of a Node that `engines` excludes. */
function checkNode() {
  const needed = createRequire(import.meta.url)("../package.json").engines.node.slice(">=".length);
  const [major, minor] = process.versions.node.split(".").map(Number);
  const [majorMin, minorMin] = needed.split(".").map(Number);
  if (major < majorMin || (major === majorMin && minor < minorMin))
    fail(`Node.js ${needed} or newer is needed, and this is ${process.versions.node}`);
}

async function start() {
  const { existsSync } = process.getBuiltinModule("node:fs"); // an import would load its streams too
  if (!existsSync(here("../dist/cli.js"))) fail("this checkout is not built; run: npm run build");
  enableCodeCache();
  const [{ main }, { commands }] = await Promise.all([
    import("../dist/cli.js"),
    import("../dist/features.js"),
  ]);
  process.exit(await main(process.argv.slice(2), commands));
}

/**
 * Saves a tenth of the CPU time until a daemon has joined. The cache is in the installation if that
 * is writable, and otherwise in the user's cache directory.
 */
function enableCodeCache() {
  const { constants, enableCompileCache } = process.getBuiltinModule("node:module");
  const { status } = enableCompileCache(here("../dist/compiled"));
  if (status !== constants.compileCacheStatus.FAILED) return;
  const { existsSync, statSync } = process.getBuiltinModule("node:fs");
  const { XDG_CACHE_HOME, HOME, USERPROFILE } = process.env;
  const base = XDG_CACHE_HOME || HOME || USERPROFILE;
  // Under sudo, the directory may belong to another user, who must not supply our bytecode.
  if (!base || !existsSync(base) || statSync(base).uid !== (process.getuid?.() ?? 0)) return;
  enableCompileCache(XDG_CACHE_HOME ? `${base}/coterie` : `${base}/.cache/coterie`);
}

/** @returns {never} */
function fail(message) {
  process.stderr.write(`coterie: ${message}\n`);
  process.exit(1);
}
