/**
 * Homes behind NAT and a private HyperDHT, in the namespaces of a roaming test, which have no route
 * out. Laptops run the commands that a user would type, without privileges.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { publicDhtIn } from "../../../src/features/network/public-dht/section.ts";
import { dataDirPaths } from "../../../src/host/data-dir/data-dir.ts";
import { packageIn } from "../../../src/net/public-dht/package.ts";
import { quote } from "../../../src/host/platform/shell.ts";
import { identify } from "../../../src/host/process/process-tree.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import { connect } from "../../../src/index.ts";
import {
  runWithInput,
  toolEnvironment,
  withoutRoot,
} from "../../../testnet/lab/netns/namespaces.ts";
import { firstLine } from "../../../testnet/lab/background-process.ts";
import { nodeEnvironment } from "../../../testnet/lab/processes/launch.ts";
import { changeNodes } from "../../../testnet/lab/record/testnet.ts";
import { RoamingNet } from "../roaming-net.ts";
import type { Step } from "../steps.ts";
import { tunnelHostIndex } from "../wiring.ts";
import { createWorld, type Place, tunnelHostIp } from "../world.ts";

/** A `coterie` script, and the folder into which it has installed the package. */
export type Installation = { readonly launcher: string; readonly hyperdht: string };
export type Result = { readonly code: number; readonly stdout: string; readonly stderr: string };

const dhtNetwork = "12.0.0.0/8";
const bootstrap = "12.1.0.1:49737";
const waitMs = 120_000;
const exec = promisify(execFile);

/** This needs the registry, and does not load the package. */
export async function installPackage(launcher: string, dataDir: string): Promise<Installation> {
  const env = nodeEnvironment(process.env, dataDir);
  await exec(process.execPath, [launcher, "public-dht", "install"], { env });
  return { launcher, hyperdht: dataDirPaths(dataDir).hyperdht };
}

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  if (!(await waitUntil(holds, { timeoutMs: waitMs, everyMs: 200 })))
    throw new Error(`waited in vain until ${what}`);
}

/** Resolves when each laptop has a new key from each of the others. */
export async function replicate(...laptops: Laptop[]): Promise<void> {
  const nodes = await Promise.all(laptops.map((laptop) => laptop.api()));
  const keys = nodes.map(() => randomUUID());
  await Promise.all(nodes.map((node, index) => node.put("default", keys[index]!, "here")));
  for (const node of nodes) {
    for (const key of keys)
      await until("a key has arrived", async () => (await node.get("default", key)) !== undefined);
  }
}

export class Laptop {
  readonly name: string;
  readonly dataDir: string;
  readonly home: string;
  launcher: string;
  readonly #lab: DhtLab;
  readonly #index: number;

  constructor(lab: DhtLab, index: number) {
    this.#lab = lab;
    this.#index = index;
    this.name = `laptop-${index}`;
    this.dataDir = lab.net.record().nodes[index]!.dataDir;
    this.home = `${this.dataDir}-home`;
    this.launcher = lab.installation.launcher;
    mkdirSync(this.home, { recursive: true });
    this.erase();
  }

  /** Leaves only the package, the name and the lab's bootstrap list. The daemon must be stopped. */
  erase(): void {
    const paths = dataDirPaths(this.dataDir);
    rmSync(this.dataDir, { recursive: true, force: true });
    mkdirSync(this.dataDir, { recursive: true, mode: 0o700 });
    symlinkSync(this.#lab.installation.hyperdht, paths.hyperdht);
    const config = `node.name = "${this.name}"\n[log]\nlevel = "debug"\n[network]\npublicDhtBootstrap = ["${bootstrap}"]\n`;
    writeFileSync(paths.config, config, { mode: 0o600 });
  }

  /** Runs a shell command in which `coterie` is this laptop's build. */
  async attempt(command: string, input = ""): Promise<Result> {
    const { net } = this.#lab;
    const script = `coterie() { ${quote(process.execPath)} ${quote(this.launcher)} "$@"; }; ${command}`;
    const [program, ...words] = [
      ...net.wiring.within(this.#index),
      "sh",
      "-c",
      withoutRoot(script),
    ];
    const env = { ...nodeEnvironment(process.env, this.dataDir), HOME: this.home };
    const running = exec(program, words, { env, cwd: this.home, timeout: waitMs });
    running.child.stdin?.on("error", () => undefined).end(input);
    const result = await running.then(
      (output) => ({ ...output, code: 0 }),
      (error: Result) => error,
    );
    // The record lets the testnet end the daemon, even if this process is killed.
    const { lockPid } = dataDirPaths(this.dataDir);
    const daemon = existsSync(lockPid) && identify(Number.parseInt(readFileSync(lockPid, "utf8")));
    if (daemon) changeNodes(net.dir, [this.#index], { process: daemon });
    return result;
  }

  /** As `attempt`, but resolves with the output, and rejects if the command fails. */
  async run(command: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(command, input);
    if (code !== 0)
      throw new Error(`${this.name}: ${command}: exit code ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  api(): ReturnType<typeof connect> {
    return connect({ dataDir: this.dataDir });
  }

  async dht(): Promise<ReturnType<typeof publicDhtIn>> {
    return publicDhtIn(await (await this.api()).client.request("GET /v1/status"));
  }

  async problemCodes(): Promise<(string | undefined)[]> {
    const { problems } = await (await this.api()).client.request("GET /v1/health");
    return problems.map(({ code }) => code);
  }

  /** The command lines of the daemon's child processes. */
  async children(): Promise<string> {
    const { pid } = this.#lab.net.record().nodes[this.#index]!.process!;
    return (await this.attempt(`ps -ww -o args= --ppid ${pid}`)).stdout;
  }
}

export class DhtLab implements AsyncDisposable {
  readonly net: RoamingNet;
  readonly installation: Installation;
  readonly laptops: readonly Laptop[];
  readonly #captureFile: string;
  #nodes: ChildProcess | undefined;

  /** `homes` has the home of each laptop. By default, each home has one. */
  static async create(
    installation: Installation,
    nats: readonly Place["nat"][],
    homes: readonly number[] = [...nats.keys()],
  ): Promise<DhtLab> {
    const world = createWorld(
      nats.map((nat, index) => ({ name: `home-${index}`, nat })),
      homes.map((place) => ({ role: "laptop", place })),
    );
    const options = { launchers: [installation.launcher], env: process.env };
    const lab = new DhtLab(await RoamingNet.create(world, options), installation);
    try {
      await lab.#start();
      return lab;
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(net: RoamingNet, installation: Installation) {
    this.net = net;
    this.installation = installation;
    this.laptops = net.world.members.map((_, index) => new Laptop(this, index));
    this.#captureFile = join(this.laptops[0]!.home, "capture");
    writeFileSync(this.#captureFile, "");
  }

  get pair(): [Laptop, Laptop] {
    return [this.laptops[0]!, this.laptops[1]!];
  }

  /** All datagrams that the DHT has received from the homes. */
  capture(): Buffer {
    return readFileSync(this.#captureFile);
  }

  async take(step: Step): Promise<void> {
    await this.net.take(step);
    await this.#routeToDht();
  }

  /** Sets what the home's router drops, and resets its counters. */
  filter(home: number, drops: "nothing" | "udp" | "punches" | "everything"): Promise<void> {
    const rules = [
      "ip ttl < 6 drop", // On the Internet, the first probes of a punch expire on the way.
      ...(drops === "everything" ? ["drop"] : []),
      ...(drops === "udp" ? ["meta l4proto udp drop"] : []),
      `ip daddr ${dhtNetwork} counter accept`,
      `ip saddr ${dhtNetwork} counter accept`,
      `meta l4proto udp counter ${drops === "punches" ? "drop" : "accept"}`,
    ];
    const script = [
      "add table ip lab",
      "flush table ip lab",
      "add chain ip lab uplink { type filter hook forward priority 1; }",
      ...rules.map((rule) => `add rule ip lab uplink ${rule}`),
    ];
    return runWithInput(
      [...this.#router(home), "nft", "-f", "-"],
      `${script.join("\n")}\n`,
      process.env,
    );
  }

  /** Gives the laptop a firewall that admits only replies. */
  closePorts(laptop: number): Promise<void> {
    const script = [
      "add table inet lab",
      "add chain inet lab inbound { type filter hook input priority 1; policy drop; }",
      "add rule inet lab inbound iif lo accept",
      "add rule inet lab inbound ct state established,related accept",
    ];
    const command = [...this.net.wiring.within(laptop), "nft", "-f", "-"];
    return runWithInput(command, `${script.join("\n")}\n`, process.env);
  }

  /** The home's UDP bytes in both directions, with IP headers. */
  async traffic(home: number): Promise<{ dht: number; members: number }> {
    const [program, ...words] = [...this.#router(home), "nft", "list table ip lab"];
    const { stdout } = await exec(program, words, { env: toolEnvironment(process.env) });
    const [sent, received, members] = stdout.match(/(?<=bytes )\d+/g)!.map(Number);
    return { dht: sent! + received!, members: members! };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#nodes?.kill("SIGKILL");
    for (const { home } of this.laptops) rmSync(home, { recursive: true, force: true });
    await this.net.stop("remove");
  }

  async #start(): Promise<void> {
    const { wiring, world } = this.net;
    const internet = wiring.within(tunnelHostIndex(world));
    await wiring.build(world);
    await runWithInput([...internet, "sh"], `ip route add local ${dhtNetwork} dev lo`, process.env);
    await this.#routeToDht();
    await Promise.all(world.places.map((_, home) => this.filter(home, "nothing")));
    const [program, ...words] = [
      ...internet,
      process.execPath,
      join(import.meta.dirname, "dht-nodes.ts"),
    ];
    const parameters = [packageIn(this.installation.hyperdht), bootstrap, this.#captureFile];
    this.#nodes = spawn(program, [...words, ...parameters], { stdio: ["pipe", "pipe", "inherit"] });
    if ((await firstLine(this.#nodes)) !== "ready") throw new Error("the lab's DHT did not start");
  }

  async #routeToDht(): Promise<void> {
    const command = `ip route replace ${dhtNetwork} via ${tunnelHostIp}`;
    for (const home of this.net.world.places.keys())
      await runWithInput([...this.#router(home), "sh"], command, process.env);
  }

  #router(home: number): string[] {
    return this.net.wiring.within(this.laptops.length + home);
  }
}
