/** Runs a world's reverse proxy and its office's proxy, and decides who can resolve the website. */
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { quote } from "../../../src/cli/next-steps.ts";
import { killProcess, type ProcessIdentity } from "../../../src/host/process/process-tree.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import {
  type Env,
  runWithInput,
  toolEnvironment,
  withoutRoot,
} from "../../../testnet/lab/netns/namespaces.ts";
import { startInBackground } from "../../../testnet/lab/background-process.ts";
import type { Wiring } from "../wiring.ts";
import {
  announcedIp,
  gatewayHost,
  hostIp,
  httpsPort,
  isInOffice,
  officeOf,
  tunnelHostIp,
  websiteName,
  type World,
} from "../world.ts";
import { credentialsScript, type ProgramName, programs, proxyVariable } from "./programs.ts";

/** A connection from the proxy to the website. */
export type ProxiedConnection = { readonly source: string; readonly bytesReceived: number };

const reloadMs = 30_000;

export class WebServers {
  readonly #folder: string;
  readonly #wiring: Wiring;
  readonly #env: Env;
  readonly #running = new Map<ProgramName, ProcessIdentity>();

  constructor(folder: string, wiring: Wiring, env: Env) {
    this.#folder = folder;
    this.#wiring = wiring;
    this.#env = env;
  }

  async start(world: World): Promise<void> {
    mkdirSync(this.#folder, { recursive: true });
    // No name server runs there, and queries from the office time out.
    writeFileSync(this.#path("resolv.conf"), `nameserver ${tunnelHostIp}\n`);
    this.updateNames(world);
    await runWithInput(["sh", "-e"], `cd ${quote(this.#folder)}${credentialsScript}`, this.#env);
    await this.restart(world);
  }

  /** Kills both programs if they are running, and starts them. */
  async restart(world: World): Promise<void> {
    await this.stop();
    const proxy = world.places[officeOf(world)]?.proxy;
    if (world.website !== undefined) await this.#run(world.website.server, 0);
    if (proxy !== undefined) await this.#run(proxy, proxyHost(world));
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running.values()].map(killProcess));
    this.#running.clear();
  }

  /** Lets the proxy and the members outside the office resolve the website's name. */
  updateNames(world: World): void {
    const website = `${announcedIp(world, world.members[0]!)} ${websiteName}\n`;
    for (const host of [...world.members.keys(), proxyHost(world)]) {
      const names = `127.0.0.1 localhost\n${isInOffice(world, host) ? "" : website}`;
      writeFileSync(this.#path(`hosts-${host}`), names);
    }
  }

  /** A laptop keeps the office's proxy variable wherever it goes, as a running daemon does. */
  launchOptions(world: World, member: number): { env: Env; within: string[] } {
    const place = officeOf(world);
    const proxy = member === 0 ? undefined : world.places[place]?.proxy;
    const inherited = Object.entries(this.#env).filter(([name]) => !/_proxy$/i.test(name));
    const env = {
      ...Object.fromEntries(inherited),
      ...(proxy && proxyVariable(proxy, hostIp(world, { place, host: gatewayHost }))),
      NODE_EXTRA_CA_CERTS: this.#path("ca.pem"),
    };
    return { env, within: this.#withOwnFiles(member) };
  }

  /** Resolves once the old worker has been told to finish. */
  async reloadNginx(): Promise<void> {
    const log = (): string => readFileSync(this.#path("nginx.log"), "utf8");
    const from = log().length;
    process.kill(Number.parseInt(readFileSync(this.#path("nginx.pid"), "utf8")), "SIGHUP");
    const hasReloaded = (): boolean => log().includes("gracefully shutting down", from);
    if (!(await waitUntil(hasReloaded, { timeoutMs: reloadMs })))
      throw new Error(`nginx did not reload; see ${this.#path("nginx.log")}`);
  }

  /** Asks the kernel of the proxy's host, so the answer does not depend on what a daemon claims. */
  async proxiedConnections(world: World): Promise<ProxiedConnection[]> {
    const ss = ["ss", "-HOtni", "state", "established", `dport = :${httpsPort}`];
    const [program = "", ...words] = [...this.#wiring.within(proxyHost(world)), ...ss];
    const { stdout } = await promisify(execFile)(program, words, {
      env: toolEnvironment(this.#env),
    });
    return [...stdout.matchAll(/([\d.]+:\d+) .*bytes_received:(\d+)/g)].map(
      ([, source = "", bytes]) => ({ source, bytesReceived: Number(bytes) }),
    );
  }

  async #run(name: ProgramName, host: number): Promise<void> {
    const program = programs[name];
    writeFileSync(this.#path(`${name}.conf`), program.config());
    // In a PID namespace, all workers end with the shell. /proc still shows the ids outside it.
    const script = `
      cd ${quote(this.#folder)} || exit
      (read -r pid _ < /proc/self/stat; echo $pid > ${name}.pid; exec ${program.command}) >> ${name}.log 2>&1 &
      until ss -Hltn sport = :${program.port} | grep -q .; do kill -0 $! || exit; sleep 0.1; done
      echo ready
      read -r _`;
    const shell = ["unshare", "--pid", "--kill-child", "sh", "-c", withoutRoot(script)];
    const words = [...this.#wiring.within(host), ...this.#withOwnFiles(host), ...shell];
    const started = await startInBackground(words, toolEnvironment(this.#env));
    if (started === undefined)
      throw new Error(`${name} did not start; see ${this.#path(`${name}.log`)}`);
    this.#running.set(name, started.process);
  }

  /** Words before a command that give it the host's names, and a /dev/shm that Squid may litter. */
  #withOwnFiles(host: number): string[] {
    const script = `
      mount -n --bind ${quote(this.#path(`hosts-${host}`))} /etc/hosts
      [ ! -e /etc/resolv.conf ] || mount -n --bind ${quote(this.#path("resolv.conf"))} /etc/resolv.conf
      mount -n -t tmpfs none /dev/shm
      exec "$@"`;
    return ["unshare", "--mount", "sh", "-ec", script, "sh"];
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }
}

/** The namespace of the office's router. */
function proxyHost(world: World): number {
  return world.members.length + officeOf(world);
}
