/** Starts the program of this process again, for `coterie restart`. That works alike wherever the daemon runs. */
import { execFile, type ExecFileException } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { existsSync } from "node:fs";
import type { AddressInfo, Server } from "node:net";
import { promisify } from "node:util";
import { CoterieError } from "../../core/errors.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";
import { hasPassphrase, passphraseOfEnvironment } from "../../host/data-dir/passphrase.ts";
import { replaceProcess } from "../../host/platform/processes/replace-process.ts";
import { adminLimits } from "../../features/status/admin/limits.ts";
import { lastErrorIn } from "./start-log.ts";
import { restartDirectory } from "../../host/process/start-directory.ts";

const portsVariable = "_COTERIE_RELEASED_PORTS";
const servers = new Set<Server>();

/** Notes each server that listens from now on, since a restart frees its port. */
export function watchServers(): void {
  subscribe("tracing:net.server.listen:asyncEnd", (message) => {
    const { server } = message as { server: Server };
    servers.add(server.once("close", () => servers.delete(server)));
  });
}

/** Returns the ports of the daemon that runs this process as its check, if there is one. */
export function releasedPorts(): number[] | undefined {
  return process.env[portsVariable]?.split(",").map(Number);
}

/** Throws if the daemon could not start again with these words, while it still runs. */
export async function checkRestart(
  dataDir: string,
  script: string,
  words: readonly string[],
): Promise<void> {
  const missing = [process.execPath, script].find((path) => !existsSync(path));
  if (missing !== undefined) {
    throw new CoterieError("BAD_RUNTIME", `the program has moved: ${missing} no longer exists`, {
      hint: "run: coterie down; then: coterie up --detach",
    });
  }
  if (hasPassphrase(dataDirPaths(dataDir)) && (await passphraseOfEnvironment()) === undefined) {
    throw new CoterieError("BAD_PASSPHRASE", "the daemon needs its passphrase to start again", {
      hint: "run: coterie down; then: coterie up; or start it with COTERIE_PASSPHRASE_FILE",
    });
  }
  await checkInNewProcess([...process.execArgv, script, ...words, "--json", "--check"]);
}

/** Only a new process sees the program and the plugins as they are installed now. */
async function checkInNewProcess(words: readonly string[]): Promise<void> {
  const ports = [...servers].flatMap((each) => (each.address() as AddressInfo | null)?.port ?? []);
  const env = { ...process.env, [portsVariable]: ports.join(",") };
  const timeout = adminLimits.restartCheckMs;
  try {
    await promisify(execFile)(process.execPath, words, {
      cwd: restartDirectory(),
      env,
      timeout,
      windowsHide: true,
    });
  } catch (cause) {
    const { stderr = "", killed } = cause as ExecFileException;
    const error = lastErrorIn(stderr.toString());
    const reason = error?.message ?? `its checks ${killed ? "timed out" : "did not finish"}`;
    throw new CoterieError(error?.code ?? "BAD_RUNTIME", `the daemon keeps running: ${reason}`, {
      hint: error?.hint ?? "correct what this reports, then restart again: coterie up --check",
    });
  }
}

/** As `replaceProcess`. */
export function startAgain(script: string, words: readonly string[]): Promise<number> {
  return replaceProcess([...process.execArgv, script, ...words], restartDirectory);
}
