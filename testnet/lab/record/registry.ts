/**
 * Remembers where a user's testnets are, for `testnet ls`. Each has its own file, so concurrent commands need no lock. No other
 * command depends on the registry.
 */
import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import { type Static, Type } from "typebox";
import { Check } from "typebox/schema";
import type { CommandContext } from "../../../src/cli/context.ts";
import type { Io } from "../../../src/cli/output.ts";
import { errnoOf, fileError, fileProblem, writeFileAtomic } from "../../../src/host/files.ts";
import { defaultDataDir } from "../../../src/host/platform/files/default-data-dir.ts";
import { isWindows } from "../../../src/host/platform/os.ts";
import { identify } from "../../../src/host/process/process-tree.ts";
import { isRecorded } from "./testnet.ts";

const Registration = Type.Object({
  version: Type.Literal(1),
  dir: Type.String({ minLength: 1 }),
  /** Tells a start that is under way from one that was killed. */
  startedBy: Type.Optional(Type.Object({ pid: Type.Integer(), startedAt: Type.String() })),
});
export type Registration = Static<typeof Registration>;

/** The registry is outside the default data directory, which belongs to the user's own node. */
function registryDir(env: Io["env"]): string {
  const base = env["XDG_STATE_HOME"];
  if (base !== undefined && isAbsolute(base)) return join(base, "coterie-testnets");
  if (isWindows) return `${defaultDataDir(env)}-testnets`;
  return join(homedir(), ".local/state/coterie-testnets");
}

function registrationPath(env: Io["env"], dir: string): string {
  return join(registryDir(env), `${hash("sha256", dir)}.json`);
}

/** `dir` is a real path. A failure is only a warning, since the testnet works without it. */
export async function registerTestnet({ io, out }: CommandContext, dir: string): Promise<void> {
  const text = JSON.stringify({ version: 1, dir, startedBy: identify(process.pid) });
  try {
    mkdirSync(registryDir(io.env), { recursive: true });
    await writeFileAtomic(registrationPath(io.env, dir), `${text}\n`);
  } catch (error) {
    out.noteUnlessJson(
      `warning: cannot register this testnet for \`testnet ls\` (${fileProblem(error)}); set XDG_STATE_HOME to a writable directory`,
    );
  }
}

export function forgetIfGone(env: Io["env"], dir: string): void {
  try {
    if (!isRecorded(dir)) rmSync(registrationPath(env, dir));
  } catch {
    // It was never registered, or `testnet ls` will show it as missing.
  }
}

/** Warns of files that it cannot use. */
export function registeredTestnets({ io, out }: CommandContext): Registration[] {
  return registryFiles(registryDir(io.env)).flatMap((path) => {
    try {
      const registration: unknown = JSON.parse(readFileSync(path, "utf8"));
      if (Check(Registration, registration)) return [registration];
    } catch (error) {
      if (errnoOf(error) === "ENOENT") return []; // A concurrent `down` has removed it.
    }
    out.note(
      `warning: a testnet may be left out, since ${path} is unreadable; you can delete that file`,
    );
    return [];
  });
}

function registryFiles(folder: string): string[] {
  try {
    const names = readdirSync(folder).filter((name) => /^[\da-f]{64}\.json$/.test(name));
    return names.map((name) => join(folder, name));
  } catch (error) {
    if (errnoOf(error) === "ENOENT" || errnoOf(error) === "ENOTDIR") return [];
    throw fileError("read", folder, error);
  }
}
