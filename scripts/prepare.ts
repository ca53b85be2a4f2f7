/**
 * Lets npm 11 install the package globally from git. It runs before any dependency is installed.
 *
 * To build a package from git, npm runs `npm install` in a temporary clone. Before npm 12 that inherits `--global`, and so gets no build
 * tools. It also moves the folder that npm is unpacking dependencies into, which is why package.json bundles them.
 */
import { existsSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { npm } from "./npm.ts";

const { env } = process;
const isGlobal = env["npm_config_global"] === "true" || env["npm_config_location"] === "global";

if (isGlobal && !existsSync("dist")) prepareGlobalInstall();

function prepareGlobalInstall(): void {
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
