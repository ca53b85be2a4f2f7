/** npm's `prepare` and `postinstall` scripts. They run on the user's Node, possibly before any dependency is installed. */
import { existsSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { npm } from "./npm.js";
import { pinnedNode } from "./pinned-node.js";

const { env } = process;

if (env["npm_lifecycle_event"] === "prepare") prepareGlobalInstall();
else if (!existsSync("src")) provideNode(); // a checkout has it among its dependencies

/** To build a package from git, npm runs `npm install` in a temporary clone. That inherits `--global`, and so gets no build tools. */
function prepareGlobalInstall() {
  const isGlobal = env["npm_config_global"] === "true" || env["npm_config_location"] === "global";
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

/** Lets the first command work offline. A failure does not stop the installation, since the client library needs no newer Node. */
function provideNode() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major > 22 || (major === 22 && minor >= 19)) return;
  try {
    pinnedNode();
  } catch (error) {
    console.warn(`coterie: the first command will try again to download Node: ${String(error)}`);
  }
}
