/** Installs `hyperdht` with the user's npm, which knows their registry, proxy and cache. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { spawnSync } from "cross-spawn";
import { CoterieError } from "../../../core/errors.ts";
import { DhtError } from "../../../net/public-dht/causes.ts";
import { installationIn } from "../../../net/public-dht/package.ts";
import { canRunHyperDht } from "../../../host/platform/native-code.ts";
import type { Env } from "../../../host/platform/os.ts";

/** The build copies the pins beside the bundle. */
const pinsPrefix = import.meta.url.endsWith(".ts")
  ? "../../../../packaging/hyperdht/"
  : "./hyperdht-";
const stagingPrefix = "partial-";

/** Returns the installation's path. An interruption never leaves a partial one there. Throws `BAD_RUNTIME`. */
export function installHyperDht(folder: string, env: Env): string {
  if (!canRunHyperDht()) throw new DhtError("unsupported");
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const staging = mkdtempSync(join(folder, stagingPrefix));
  const target = installationIn(folder);
  try {
    for (const name of ["package.json", "package-lock.json"])
      writeFileSync(join(staging, name), readFileSync(new URL(pinsPrefix + name, import.meta.url)));
    runNpm(staging, env);
    if (existsSync(target)) renameSync(target, `${staging}-old`);
    renameSync(staging, target);
    return target;
  } finally {
    for (const name of readdirSync(folder).filter((each) => each.startsWith(stagingPrefix)))
      rmSync(join(folder, name), { recursive: true, force: true });
  }
}

function runNpm(cwd: string, env: Env): void {
  const words = [
    "ci",
    "--ignore-scripts",
    "--no-audit",
    "--no-fund",
    "--prefer-offline",
    "--loglevel=error",
  ];
  const { error, status, stderr } = spawnSync("npm", words, { cwd, env, encoding: "utf8" });
  if (error) {
    throw new CoterieError("BAD_RUNTIME", `cannot run npm: ${error.message}`, {
      hint: "install npm, which comes with Node.js, and try again",
    });
  }
  if (status === 0) return;
  const reason = stderr.trim().split("\n").slice(0, 4).join("; ");
  throw new CoterieError("BAD_RUNTIME", `npm could not install hyperdht: ${reason}`, {
    hint: "check that npm can reach its registry, and try again",
  });
}
