/** Asks the system whether the machine runs on battery, and whether its network connection is metered. */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../files.ts";
import { isMacOs, isWindows } from "../os.ts";
import { bsdDefaultRoute } from "../network/routing.ts";
import { hasSystemBus } from "./system-bus.ts";
import { askSystem } from "../system-programs.ts";
import { windowsProgram } from "../windows-programs.ts";

export type PowerProbe = {
  readonly intervalMs: number;
  /** Without `needsCost`, the network may go unexamined. */
  read(needsCost: boolean): Promise<{ isOnBattery: boolean; isMetered: boolean }>;
};

const intervalMs = 30_000;

export function systemPower(): PowerProbe {
  if (isMacOs) return macOsPower;
  return isWindows ? windowsPower : linuxPower("/sys/class/power_supply");
}

export const macOsPower: PowerProbe = {
  intervalMs,
  read: async (needsCost) => ({
    isOnBattery: /drawing from '(?:Battery|UPS) Power'/.test(
      await askSystem(["pmset", "-g", "batt"]),
    ),
    isMetered: needsCost && (await isInLowDataMode()),
  }),
};

/** `ifconfig` calls such an interface constrained. */
async function isInLowDataMode(): Promise<boolean> {
  const { name } = await bsdDefaultRoute();
  return name !== undefined && / mtu \d+.* constrained\b/.test(await askSystem(["ifconfig", name]));
}

/** Prints a `PowerLineStatus`, and a `NetworkCostType` if there is a connection. Names of these values are not translated. */
const windowsScript = [
  "Add-Type -AssemblyName System.Windows.Forms",
  "[string][System.Windows.Forms.SystemInformation]::PowerStatus.PowerLineStatus",
  "[void][Windows.Networking.Connectivity.NetworkInformation,Windows,ContentType=WindowsRuntime]",
  "$link = [Windows.Networking.Connectivity.NetworkInformation]::GetInternetConnectionProfile()",
  "if ($link) { [string]$link.GetConnectionCost().NetworkCostType }",
].join("; ");
const powerShellMs = 30_000;

export const windowsPower: PowerProbe = {
  intervalMs: 120_000, // PowerShell is slow to start
  read: async () => {
    const program = windowsProgram("WindowsPowerShell/v1.0/powershell.exe");
    const words = ["-NoProfile", "-NonInteractive", "-Command", windowsScript];
    const text = await askSystem([program, ...words], powerShellMs);
    return {
      isOnBattery: /^Offline\b/m.test(text),
      isMetered: /^(?:Fixed|Variable)\b/m.test(text),
    };
  },
};

/** Asks NetworkManager with `busctl` of systemd. Without these, the network is not metered. */
export function linuxPower(suppliesFolder: string): PowerProbe {
  const readIsMetered = meteredReader();
  return {
    intervalMs,
    read: async (needsCost) => ({
      isOnBattery: await readIsOnBattery(suppliesFolder),
      isMetered: needsCost && (await readIsMetered()),
    }),
  };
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

const skippedReadsMax = 31;

/** Asks ever less often while it fails: most servers have no NetworkManager, but a laptop's may only be restarting. */
function meteredReader(): () => Promise<boolean> {
  const path = `/${networkManager.replaceAll(".", "/")}`;
  const words = ["get-property", networkManager, path, networkManager, "Metered"];
  let failures = 0;
  let readsToSkip = 0;
  return async () => {
    if (readsToSkip-- > 0 || !hasSystemBus(process.env)) return false;
    try {
      const value = Number(/^u (\d+)\n$/.exec(await askSystem(["busctl", ...words]))?.[1]);
      failures = 0;
      return value === meteredValues.yes || value === meteredValues.guessYes;
    } catch {
      readsToSkip = Math.min(2 ** failures++ - 1, skippedReadsMax);
      return false; // no busctl or NetworkManager
    }
  };
}
