/**
 * npm's `prepare`, `postinstall` and `dependencies` scripts. They run on the user's Node, possibly before any dependency is installed.
 * The last one restores a checkout's Node, which npm removes whenever it changes `node_modules`.
 */
import { existsSync, readdirSync, readFileSync, unlinkSync } from "node:fs";
import { homedir } from "node:os";
import { basename, join, resolve } from "node:path";
import { npm } from "./npm.js";
import { pinCheckout, pinnedNode } from "./pinned-node.js";

const { env } = process;
const isGlobal = env["npm_config_global"] === "true" || env["npm_config_location"] === "global";
const isRecent = Number.parseInt(process.versions.node, 10) >= 26;

if (env["npm_lifecycle_event"] === "prepare") prepareGlobalInstall();
if (existsSync("src")) await pinCheckout().catch(reportMissingNode);
else if (env["npm_lifecycle_event"] === "postinstall") await provideNode();

/**
 * Without the pinned Node, a checkout needs the user's own to be as recent.
 * @param {Error} error
 */
function reportMissingNode(error) {
  const next = isRecent ? `Using Node ${process.versions.node}.` : "Try again, or install Node 26.";
  warnOfMissingNode(error, next);
  if (!isRecent) process.exitCode = 1;
}

/**
 * @param {Error} error
 * @param {string} next
 */
function warnOfMissingNode(error, next) {
  process.stderr.write(
    `coterie: cannot install the pinned Node: ${error.message.trim()}\n${next}\n`,
  );
}

/**
 * To build a package from git, npm runs `npm install` in a temporary clone. Before npm 12 that inherits `--global`, and so gets no build
 * tools. It also moves the folder that npm is unpacking dependencies into, which is why package.json bundles them.
 */
function prepareGlobalInstall() {
  if (!isGlobal || existsSync("dist")) return;
  delete env["npm_config_global"];
  delete env["npm_config_location"];
  npm("ci --include=dev --prefix .", ".");
  // It has also made the global package a link to the clone, which is about to be deleted.
  const isLinked =
    env["_PACOTE_NO_PREPARE_"] !== undefined && env["npm_config_install_links"] !== "true";
  if (!isLinked) return;
  unlinkSync(join(npm("root --global", ".").trim(), "coterie"));
  npm("install --global --install-links --ignore-scripts .", ".");
}

/** True if autostart entries or scheduled backups may run the pinned Node by its path, so that an upgrade must put it back. */
function hadPinnedNode() {
  // npm keeps the previous installation under a hidden name until the scripts have run.
  const previous = pathsIn("..", `.${basename(resolve("."))}-`);
  return previous.some((path) => existsSync(join(path, "runtime"))) || startsAtLogin();
}

/** True if an autostart entry runs the pinned Node of this installation. `npm ci` leaves no other trace of that. */
function startsAtLogin() {
  const folders = [
    join(env["XDG_CONFIG_HOME"] || join(homedir(), ".config"), "systemd/user"),
    join(homedir(), "Library/LaunchAgents"),
    join(env["APPDATA"] || homedir(), "Microsoft/Windows/Start Menu/Programs/Startup"),
  ];
  return folders
    .flatMap((folder) => pathsIn(folder, "coterie"))
    .some((entry) => {
      try {
        return readFileSync(entry, "utf8").includes(resolve("runtime"));
      } catch {
        return false; // It is a directory of drop-ins, or a broken link.
      }
    });
}

/**
 * Lists the entries of a folder whose names have this prefix; none if the folder cannot be read.
 * @param {string} folder
 * @param {string} prefix
 */
function pathsIn(folder, prefix) {
  try {
    return readdirSync(folder).flatMap((name) =>
      name.startsWith(prefix) ? join(folder, name) : [],
    );
  } catch {
    return [];
  }
}

/**
 * On an old Node, a global installation downloads the pinned one now, so that the first command works offline. A project may want only the
 * library, which cannot switch to another Node. A failure does not stop the installation.
 */
async function provideNode() {
  if (!hadPinnedNode() && (isRecent || !isGlobal)) return;
  const next = isRecent
    ? "If you use autostart or scheduled backups, repeat coterie autostart on and coterie backup --every, so that they use this Node."
    : "The first command tries again.";
  await pinnedNode().catch((error) => warnOfMissingNode(error, next));
}
