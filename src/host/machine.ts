/**
 * What Linux says about this machine: whether it runs on battery (/sys/class/power_supply), and whether its network connection is
 * metered (NetworkManager, asked by `busctl` of systemd). On other systems, and without these, it is on mains and not metered.
 */
import { execFile } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log, Machine } from "../core/ports.ts";
import { errnoOf } from "./files.ts";
import { environmentForPrograms } from "./process/service-manager.ts";

type MachineMonitorDeps = {
  readonly clock: Clock;
  readonly log: Log;
  /** The setting `network.cost`. */
  cost(): "auto" | "free" | "metered";
  readonly powerFolder?: string;
};

const intervalMs = 30_000;
const answerMs = 2_000;

export class MachineMonitor implements Machine {
  readonly #deps: MachineMonitorDeps;
  #isOnBattery = false;
  #isMetered = false;
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: MachineMonitorDeps) {
    this.#deps = deps;
  }

  get isOnBattery(): boolean {
    return this.#isOnBattery;
  }

  get isMetered(): boolean {
    const cost = this.#deps.cost();
    return cost === "auto" ? this.#isMetered : cost === "metered";
  }

  /** Resolves after the first look. */
  async start(): Promise<void> {
    const { clock, cost, log, powerFolder = "/sys/class/power_supply" } = this.#deps;
    try {
      this.#isOnBattery = await readIsOnBattery(powerFolder);
      this.#isMetered = cost() === "auto" && (await readIsMetered());
    } catch (error) {
      log.debug("cannot read the power or network state", {
        reason: toCoterieError(error).message,
      });
    }
    if (!this.#isStopped) this.#cancel = clock.after(intervalMs, () => void this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}

/**
 * True if a battery discharges. Those of mice and keyboards have the scope `Device`. Linux cannot read the state of one that is asleep, or was
 * just taken out.
 */
async function readIsOnBattery(folder: string): Promise<boolean> {
  const supplies = await suppliesIn(folder);
  const states = await Promise.all(
    supplies.map(async (supply) => {
      const read = (file: string): Promise<string> =>
        readFile(join(folder, supply, file), "utf8").catch(() => "");
      const [type, scope, status] = await Promise.all(["type", "scope", "status"].map(read));
      return type === "Battery\n" && scope !== "Device\n" && status === "Discharging\n";
    }),
  );
  return states.includes(true);
}

/** Returns none on machines without this folder. */
async function suppliesIn(folder: string): Promise<string[]> {
  try {
    return await readdir(folder);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return [];
    throw error;
  }
}

const networkManager = "org.freedesktop.NetworkManager";
/** https://networkmanager.dev/docs/api/latest/nm-dbus-types.html#NMMetered */
const meteredValues = { yes: 1, guessYes: 3 };

/** It is not looked for again. */
let hasBusctl = true;

async function readIsMetered(): Promise<boolean> {
  if (!hasBusctl) return false;
  const path = `/${networkManager.replaceAll(".", "/")}`;
  const words = ["get-property", networkManager, path, networkManager, "Metered"];
  try {
    const { stdout } = await promisify(execFile)("busctl", words, {
      env: environmentForPrograms(),
      timeout: answerMs,
    });
    const value = Number(/^u (\d+)\n$/.exec(stdout)?.[1]);
    return value === meteredValues.yes || value === meteredValues.guessYes;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") hasBusctl = false;
    return false; // no D-Bus or NetworkManager
  }
}
