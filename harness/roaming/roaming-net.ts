/** A testnet of real daemons that follows a world through its steps. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  killProcess,
  pauseProcess,
  type ProcessIdentity,
  resumeProcess,
  stopProcess,
} from "../../src/host/process/process-tree.ts";
import {
  type Env,
  holdNamespaces,
  namespaceAddresses,
} from "../../testnet/lab/netns/namespaces.ts";
import { DaemonLauncher } from "../../testnet/lab/processes/launch.ts";
import { type LiveNode, LiveTestnet, processesOf } from "../../testnet/lab/processes/nodes.ts";
import { disownTestnet, ownTestnet } from "../../testnet/lab/processes/owned-testnets.ts";
import {
  changeRecord,
  createRecord,
  programDir,
  removeFiles,
} from "../../testnet/lab/record/testnet.ts";
import { PairProbes } from "../../testnet/judge/traffic/pair-probes.ts";
import { type Expectation, expectationOf } from "./oracle.ts";
import { websiteSettings } from "./web/programs.ts";
import { WebServers } from "./web/web-servers.ts";
import { afterStep, type Step } from "./steps.ts";
import { startTunnelEnd } from "./tunnel.ts";
import { tunnelHostIndex, Wiring } from "./wiring.ts";
import {
  announcedIp,
  announcedPort,
  type Role,
  serverPort,
  tunnelledMember,
  type World,
} from "./world.ts";

export type RoamingOptions = {
  /** The script `coterie` of each build. Members take turns in them. */
  readonly launchers: readonly string[];
  readonly env: Env;
};

/** How long a carrier, a router or a tunnel is away. */
export const outageMs = 3_000;
const readyMs = 90_000;

export class RoamingNet extends LiveTestnet {
  readonly wiring: Wiring;
  /** Only a world with a website has these. */
  readonly web: WebServers | undefined;
  readonly probes = new PairProbes();
  readonly #options: RoamingOptions;
  readonly #stopped = new AbortController();
  readonly #tunnelEnds: ProcessIdentity[] = [];
  #world: World;
  #expected: Expectation;

  /** Makes the namespaces and the record. The caller must `stop` the result, even if `start` fails. */
  static async create(world: World, options: RoamingOptions): Promise<RoamingNet> {
    const holder = await holdNamespaces(tunnelHostIndex(world) + 1, options.env);
    const folder = mkdtempSync(join(tmpdir(), "coterie-roaming-"));
    const netns = { holder: holder.process, cutBy: "nft" } as const;
    const dir = createRecord(folder, namespaceAddresses(world.members.length), { netns });
    ownTestnet(dir, options.launchers[0]!);
    return new RoamingNet(dir, world, options);
  }

  private constructor(dir: string, world: World, options: RoamingOptions) {
    super(dir);
    this.wiring = new Wiring(this.record().netns!.holder.pid, options.env);
    this.web =
      world.website && new WebServers(join(programDir(dir, 0), "web"), this.wiring, options.env);
    this.#options = options;
    this.#world = world;
    this.#expected = expectationOf(world);
  }

  get world(): World {
    return this.#world;
  }

  get expected(): Expectation {
    return this.#expected;
  }

  /** Throws unless the member's daemon is running. */
  member(index: number): LiveNode {
    const live = this.find(index);
    if (live === undefined) throw new Error(`the daemon of node-${index} is not running`);
    return live;
  }

  async start(): Promise<void> {
    const indexes = [...this.#world.members.keys()];
    await this.wiring.build(this.#world);
    await Promise.all([this.#startTunnel(), this.web?.start(this.#world)]);
    for (const index of indexes) this.#configure(index);
    const ticket = this.#launch(0).then(async ({ client }) => {
      const invitation = await client.request("POST /v1/invite", {
        query: { uses: indexes.length },
      });
      return invitation.ticket;
    });
    await Promise.all(indexes.slice(1).map((index) => this.#launch(index, ticket)));
    changeRecord(this.dir, (record) => ({ ...record, phase: "up" }));
  }

  /** Resolves when the step is over, which is when the time to recover starts. */
  async take(step: Step): Promise<void> {
    const breaksTunnel = this.#breaksTunnel(step);
    this.#world = afterStep(this.#world, step);
    this.#expected = expectationOf(this.#world, this.#expected);
    if (breaksTunnel) await this.#stopTunnel();
    this.web?.updateNames(this.#world);
    await this.#perform(step);
    if (breaksTunnel) await this.#startTunnel();
  }

  async stop(files: "keep" | "remove"): Promise<void> {
    this.#stopped.abort();
    const record = this.record();
    await Promise.all(
      [...record.nodes.flatMap(processesOf), record.netns!.holder].map(killProcess),
    );
    await this.#stopTunnel();
    await this.web?.stop();
    this.probes.close();
    disownTestnet(this.dir);
    if (files === "remove") removeFiles(this.dir, record);
  }

  async #perform(step: Step): Promise<unknown> {
    switch (step.kind) {
      case "new-address":
      case "move":
      case "router-address":
      case "block":
      case "unblock":
        return this.wiring.apply(this.#world);
      case "carrier-loss":
        return this.#loseCarrier([step.member]);
      case "router-reboot":
        return this.#loseCarrier(this.#pluggedInAt(step.place));
      case "tunnel-restart":
        return delay(outageMs);
      case "sleep":
        await this.member(step.member).client.request("POST /v1/sleep");
        return this.#suspend(step.member);
      case "sleep-unannounced":
        return this.#suspend(step.member);
      case "wake":
        await this.wiring.setCarrier([step.member], "up");
        await this.wiring.apply(this.#world);
        return resumeProcess(this.#processOf(step.member));
      case "kill":
        return killProcess(this.#processOf(step.member));
      case "restart":
        await stopProcess(this.#processOf(step.member));
        return this.#launch(step.member);
      case "start":
        return this.#launch(step.member);
      default:
        return step satisfies never;
    }
  }

  async #loseCarrier(members: readonly number[]): Promise<void> {
    await this.wiring.setCarrier(members, "down");
    await Promise.all([this.wiring.apply(this.#world), delay(outageMs)]);
    await this.wiring.setCarrier(members, "up");
  }

  #pluggedInAt(place: number): number[] {
    return this.#world.members.flatMap(({ at, state }, index) =>
      at.place === place && state !== "asleep" ? [index] : [],
    );
  }

  async #suspend(member: number): Promise<void> {
    await pauseProcess(this.#processOf(member));
    await this.wiring.setCarrier([member], "down");
  }

  #processOf(member: number): ProcessIdentity {
    return this.record().nodes[member]!.process!;
  }

  #configure(member: number): void {
    const { dataDir } = this.record().nodes[member]!;
    const settings = Object.entries(networkSettings(this.#world, member)).map(
      ([name, value]) => `${name} = ${JSON.stringify(value)}\n`,
    );
    const config = `[log]\nlevel = "debug"\n[network]\n${settings.join("")}`;
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    writeFileSync(join(dataDir, "config.toml"), config, { mode: 0o600 });
  }

  #launch(member: number, ticket?: Promise<string>): Promise<LiveNode> {
    const { launchers, env } = this.#options;
    return new DaemonLauncher({
      dir: this.dir,
      launcher: launchers[member % launchers.length]!,
      listen: listenOf(this.#world.members[member]!.role),
      env,
      ...this.web?.launchOptions(this.#world, member),
      readyMs,
      signal: this.#stopped.signal,
    }).start(this.record().nodes[member]!, ticket);
  }

  /** A tunnel whose connection a step ends is restarted, as autossh would do. */
  #breaksTunnel(step: Step): boolean {
    const { members } = this.#world;
    if (step.kind === "new-address") return members[step.member]!.role === "tunnelled";
    if (step.kind !== "router-reboot" && step.kind !== "router-address")
      return step.kind === "tunnel-restart";
    return members.some(({ role, at }) => role === "tunnelled" && at.place === step.place);
  }

  async #startTunnel(): Promise<void> {
    const server = tunnelledMember(this.#world);
    if (server < 0) return;
    const folder = programDir(this.dir, server);
    for (const end of ["host", "server"] as const) {
      const within = this.wiring.within(end === "host" ? tunnelHostIndex(this.#world) : server);
      this.#tunnelEnds.push(
        await startTunnelEnd(end, this.#world, within, folder, this.#options.env),
      );
    }
  }

  async #stopTunnel(): Promise<void> {
    await Promise.all(this.#tunnelEnds.splice(0).map(killProcess));
  }
}

function networkSettings(world: World, member: number): Record<string, string | string[]> {
  const ip = announcedIp(world, world.members[member]!);
  const port = announcedPort(world);
  const announce = ip === undefined || port === undefined ? [] : [`/ip4/${ip}/tcp/${port}`];
  if (member > 0 || world.website === undefined) return { announce };
  const { websocket, url } = websiteSettings();
  return { announce: [...announce, url], websocket };
}

function listenOf(role: Role): string {
  if (role === "laptop") return ":0";
  return role === "ipv4-server" ? `/ip4/0.0.0.0/tcp/${serverPort}` : `:${serverPort}`;
}
