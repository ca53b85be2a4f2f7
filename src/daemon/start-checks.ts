/**
 * What `up --check` examines, and `doctor` while no daemon answers. Each part of a start is checked
 * by the code that `up` runs, and for itself, so that `doctor` names all that prevents a start.
 */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { type ConfigFlags, loadConfig } from "../config/config.ts";
import { parseIpEndpoint } from "../config/ip-endpoint.ts";
import { CoterieError } from "../core/errors.ts";
import { runCheck, runDoctor } from "../features/status/health/doctor.ts";
import { diskProblems } from "../features/status/health/disk-problems.ts";
import { withProblems } from "../features/status/health/problem-checks.ts";
import type { DoctorCheck } from "../features/status/health/schema.ts";
import { loadPlugins } from "../features/framework/plugins.ts";
import { dataDirPaths, prepareControlSocket } from "../host/data-dir/data-dir.ts";
import { acquireLock, isLocked, lockHolder, unknownHolderError } from "../host/data-dir/lock.ts";
import { errnoOf } from "../host/files.ts";
import { addressAt } from "../net/addresses.ts";
import { listenError } from "../net/network.ts";
import { packageProblem } from "../net/public-dht/package.ts";
import { otherSchemaOf } from "../migrations/index.ts";
import { migrationFrom } from "../migrations/steps.ts";
import { openState } from "./open-state.ts";
import { loadNode, readConfig } from "./setup.ts";
import { howToEnd } from "../host/platform/shell.ts";
import { checkOldStore } from "../migrations/any-store.ts";

export async function offlineDoctor(dataDir: string): Promise<{ checks: DoctorCheck[] }> {
  const general = withProblems(await runDoctor({ dataDir }), diskProblems(dataDirPaths(dataDir)));
  const checks = general.filter(({ name }) => name !== "lock");
  const lock = await startCheck("lock", async () => checkLock(dataDir));
  const config = await startCheck("config", () => checkConfig(dataDir));
  checks.push(lock, config);
  // a daemon that does not answer uses its store and its ports
  if (lock.verdict !== "ok") return { checks };
  if (existsSync(dataDirPaths(dataDir).network)) {
    checks.push(await startCheck("store", () => checkStore(dataDir)));
  }
  if (config.verdict === "ok") {
    checks.push(await startCheck("ports", () => checkPorts(dataDir)));
    if ((await readConfig(dataDir)).config.network.publicDht)
      checks.push(await startCheck("public-dht", async () => checkHyperDht(dataDir)));
  }
  return { checks };
}

/**
 * Throws what a start would throw, without opening the store, and returns what it has checked.
 * While a daemon runs, ports can only be checked if it has named those that it will release.
 */
export async function checkStart(
  dataDir: string,
  flags: ConfigFlags,
  released: readonly number[] | undefined,
): Promise<string[]> {
  const checked = ["settings", "plugins"];
  if (otherSchemaOf(dataDirPaths(dataDir)) === undefined) {
    await loadNode(dataDir);
    checked.push("keys");
  }
  await checkConfig(dataDir, flags);
  // A daemon does start without the package, but a restart would then cut off a remote machine.
  if ((await readConfig(dataDir, flags)).config.network.publicDht) checkHyperDht(dataDir);
  if (released === undefined && isLocked(dataDir)) return checked;
  await checkPorts(dataDir, flags, released);
  return [...checked, "ports"];
}

/** Loads the modules that a value of the setting `plugins` names. Throws `BAD_CONFIG`. */
export async function checkPlugins(dataDir: string, plugins: string): Promise<void> {
  await loadPlugins(loadConfig({ env: {}, flags: { plugins } }).config.plugins, dataDir);
}

/** The check resolves with what it found, and throws what a start would throw. */
function startCheck(name: string, check: () => Promise<string>): Promise<DoctorCheck> {
  return runCheck(name, async () => ({ verdict: "ok", detail: await check(), remedy: null }));
}

function checkHyperDht(dataDir: string): string {
  const problem = packageProblem(dataDirPaths(dataDir).hyperdht);
  if (problem !== undefined) throw problem;
  return "the hyperdht package is installed";
}

function checkLock(dataDir: string): string {
  if (!isLocked(dataDir)) return "no other process uses the data directory";
  const pid = lockHolder(dataDir);
  if (pid === undefined) throw unknownHolderError(dataDir, "ALREADY_RUNNING");
  throw new CoterieError("ALREADY_RUNNING", `process ${pid} uses it, but does not answer`, {
    hint: howToEnd(pid),
  });
}

async function checkConfig(dataDir: string, flags?: ConfigFlags): Promise<string> {
  const { config, warnings } = await readConfig(dataDir, flags);
  await loadPlugins(config.plugins, dataDir);
  return ["valid", ...warnings].join("; ");
}

/** Also checks the files with the node's keys, and the path of its socket. */
async function checkStore(dataDir: string): Promise<string> {
  const schema = otherSchemaOf(dataDirPaths(dataDir));
  if (schema !== undefined) {
    migrationFrom(schema);
    if (schema === 4) checkOldStore(dataDirPaths(dataDir).store);
    return `has schema ${schema}; the next start migrates it`;
  }
  const node = await loadNode(dataDir);
  using _ = await acquireLock(dataDir);
  prepareControlSocket(dataDir);
  await openState(node, { keepsSchema: true }).store.close();
  return "can be opened";
}

async function checkPorts(
  dataDir: string,
  flags?: ConfigFlags,
  released?: readonly number[],
): Promise<string> {
  const { network } = (await readConfig(dataDir, flags)).config;
  const web = parseIpEndpoint(network.websocket);
  const listen = [...network.listen, ...(web ? [`${addressAt(web.host, web.port)}/ws`] : [])];
  const hasIpv4 = network.listen.some((address) => address.startsWith("/ip4/"));
  for (const address of listen) {
    const [, family, host, , port, ws] = address.split("/");
    const server = createServer().listen({ host, port: Number(port), ipv6Only: true });
    try {
      await once(server, "listening");
    } catch (error) {
      // A start succeeds on a machine without IPv6 if it also listens on IPv4.
      const isOptional = family === "ip6" && hasIpv4 && ws === undefined;
      const isMissing = ["EAFNOSUPPORT", "EADDRNOTAVAIL"].includes(errnoOf(error) ?? "");
      const isHarmless = isMissing ? isOptional : released?.includes(Number(port));
      if (!isHarmless) throw listenError([address], error);
    } finally {
      server.close();
    }
  }
  return `free: ${listen.join(", ")}`;
}
