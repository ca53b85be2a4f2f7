#!/usr/bin/env node
// Runs on old versions of Node too, where it hands over to the pinned one.
import { fileURLToPath } from "node:url";

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const needed = 26; // This file is also shipped alone, so it repeats src/host/platform/runtime.ts.

if (Number.parseInt(process.versions.node, 10) >= needed) await start();
else await startUnderPinnedNode();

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

async function startUnderPinnedNode() {
  const node = await import("./pinned-node.js")
    .then(({ pinnedNode }) => pinnedNode())
    .catch((error) =>
      fail(
        `Node ${needed} or newer is needed; this is ${process.versions.node}. Upgrade Node, or let Coterie download its own, which failed:\n${error.message.trim()}`,
      ),
    );
  const { spawn } = await import("node:child_process");
  const child = spawn(node, process.argv.slice(1), { stdio: "inherit" });
  process.chdir("/"); // This process must not keep a directory busy that a daemon has left.
  // The terminal sends Ctrl-C and hang-up to the child as well: sent twice, they would force it.
  const onTerminal = process.stdin.isTTY || process.stdout.isTTY || process.stderr.isTTY;
  for (const signal of ["SIGINT", "SIGHUP", "SIGTERM"]) {
    process.on(signal, () => {
      if (signal === "SIGTERM" || !onTerminal) child.kill(signal);
    });
  }
  child.on("error", (error) => fail(`cannot start ${node}: ${error.message}`));
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/** @returns {never} */
function fail(message) {
  process.stderr.write(`coterie: ${message}\n`);
  process.exit(1);
}
