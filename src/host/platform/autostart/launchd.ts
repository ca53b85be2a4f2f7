/** Starts the daemon by a launchd agent of the user, which launchd loads at each login. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import { dirname, join } from "node:path";
import { CoterieError } from "../../../core/errors.ts";
import { lockHolder } from "../../data-dir/lock.ts";
import { waitUntil } from "../../wait.ts";
import { localNetworkAdvice } from "../network/local-network.ts";
import {
  installFile,
  type Job,
  type JobManager,
  type JobState,
  type JobSupervisor,
  type LogTail,
  query,
  runTool,
  succeeds,
} from "./manager.ts";
import { launchdFolder } from "./entry-folders.ts";
import { agentLogFile } from "./agent-log.ts";
import { resolveLinks, unlessFailing } from "../../files.ts";
import { logEndBytes, readLogEnd } from "../../observability/log-file.ts";
import { filePrivacyAdvice } from "../files/privacy-advice.ts";

/** The time between SIGTERM and SIGKILL, which must cover a drain. */
const exitSeconds = 20;
const protectedFolders = [
  "Desktop",
  "Documents",
  "Downloads",
  "Library/CloudStorage",
  "Library/Mobile Documents",
];

/**
 * The text of the agent's property list. `logFile` gets what the daemon logs. Without a
 * `ProcessType`, launchd would throttle the daemon's CPU and I/O.
 */
export function launchdAgent({ name, command, environment }: Job, logFile: string): string {
  const text = (value: string): string => `<string>${escapeXml(value)}</string>`;
  const variables = Object.entries(environment).map(
    ([key, value]) => `<key>${escapeXml(key)}</key>${text(value)}`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
  <key>Label</key>${text(name)}
  <key>ProgramArguments</key>
  <array>${command.map(text).join("")}</array>
  <key>EnvironmentVariables</key>
  <dict>${variables.join("")}</dict>
  <key>RunAtLoad</key><true/>
  <key>ProcessType</key><string>Interactive</string>
  <key>MaterializeDatalessFiles</key><true/>
  <key>ExitTimeOut</key><integer>${exitSeconds}</integer>
  <key>KeepAlive</key>
  <dict><key>SuccessfulExit</key><false/></dict>
  <key>StandardErrorPath</key>${text(logFile)}
</dict>
</plist>
`;
}

function escapeXml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

function unescapeXml(text: string): string {
  return text.replaceAll("&lt;", "<").replaceAll("&gt;", ">").replaceAll("&amp;", "&");
}

function commandIn(agent: string): string[] {
  const [, words = ""] = /ProgramArguments<\/key>(.*?)<\/array>/s.exec(agent) ?? [];
  return Array.from(words.matchAll(/<string>([^<]*)/g), ([, word = ""]) => unescapeXml(word));
}

function environmentIn(agent: string): Record<string, string> {
  const [, dict = ""] = /EnvironmentVariables<\/key>(.*?)<\/dict>/s.exec(agent) ?? [];
  const pairs = dict.matchAll(/<key>([^<]*)<\/key>\s*<string>([^<]*)/g);
  return Object.fromEntries(pairs.map(([, key = "", value = ""]) => [key, unescapeXml(value)]));
}

/**
 * launchd opens the log before it starts the program, and gives up with code 78 if it cannot. That happens on other volumes, and in the
 * folders that macOS protects for privacy.
 */
function canLogIn(dataDir: string): boolean {
  const [home, path] = [resolveLinks(homedir()), resolveLinks(dataDir)];
  const isProtected = protectedFolders.some((name) => `${path}/`.startsWith(`${home}/${name}/`));
  return !isProtected && unlessFailing(() => statSync(path).dev === statSync(home).dev) === true;
}

/** Returns the agent's log, after creating it: launchd would let everybody read a new one. */
function prepareLog(name: string, dataDir: string): string {
  const file = canLogIn(dataDir) ? join(dataDir, "daemon.log") : agentLogFile(name);
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, "", { mode: 0o600 });
  return file;
}

const domain = (): string => `gui/${userInfo().uid}`;
const serviceOf = (name: string): string => `${domain()}/${name}`;
const fileOf = (name: string): string => join(launchdFolder(), `${name}.plist`);
const enabledFile = (name: string): string | undefined =>
  existsSync(fileOf(name)) ? fileOf(name) : undefined;

/** Unloading can take longer than `bootout` waits, so its result says little. */
async function unload(name: string): Promise<void> {
  const isGone = async (): Promise<boolean> =>
    !(await succeeds(["launchctl", "print", serviceOf(name)]));
  if (await isGone()) return;
  await succeeds(["launchctl", "bootout", serviceOf(name)]);
  if (await waitUntil(isGone, { timeoutMs: (exitSeconds + 5) * 1_000, everyMs: 100 })) return;
  throw new CoterieError("BAD_RUNTIME", `launchd does not unload ${name}`, {
    hint: `run: ${supervisor.stopCommand(name)}`,
  });
}

/** An agent stays loaded after its daemon has ended, and `bootstrap` then fails with "5: Input/output error". */
async function load(name: string): Promise<void> {
  await unload(name);
  const hint =
    "log in on the screen first, and allow node in System Settings > General > Login Items";
  await runTool(["launchctl", "bootstrap", domain(), fileOf(name)], hint);
}

async function agentState(name: string, dataDir: string): Promise<JobState> {
  const file = enabledFile(name);
  const [overrides, printed] = await Promise.all([
    query(["launchctl", "print-disabled", domain()]).catch(() => undefined),
    query(["launchctl", "print", serviceOf(name)]).catch(() => undefined),
  ]);
  const isDisabled = new RegExp(`"${name}" => (?:disabled|true)`).test(overrides ?? "");
  const entry = { file, isEnabled: file !== undefined && !isDisabled };
  if (printed !== undefined) return { ...entry, ...activityIn(printed, dataDir) };
  if (overrides !== undefined) return { ...entry, phase: "stopped" };
  return { ...entry, phase: "unknown", detail: "this user is not logged in on the screen" };
}

/** Apple does not promise the format of `launchctl print`, so this reads as little of it as possible. */
function activityIn(printed: string, dataDir: string): Pick<JobState, "phase" | "exitCode"> {
  const [, pid] = /^\s*pid = (\d+)/m.exec(printed) ?? [];
  const [, code] = /^\s*last exit code = (\d+)/m.exec(printed) ?? [];
  if (pid !== undefined)
    return { phase: Number(pid) === lockHolder(dataDir) ? "running" : "starting" };
  if (code === "0") return { phase: "stopped" };
  if (code !== undefined) return { phase: "retrying", exitCode: Number(code) };
  return { phase: printed.includes("last terminating signal") ? "retrying" : "starting" };
}

function readAgentLog(name: string): LogTail | undefined {
  const file = agentLogFile(name);
  const text = readLogEnd(file).trimEnd();
  if (text === "") return undefined;
  const { size, mtimeMs } = statSync(file);
  // The end of a longer file begins within a line.
  return { file, lines: text.split("\n").slice(size > logEndBytes ? 1 : 0), writtenAt: mtimeMs };
}

const supervisor: JobSupervisor = {
  title: "launchd",
  start: load,
  stop: unload,
  environmentOf: async (name) =>
    enabledFile(name) === undefined ? {} : environmentIn(readFileSync(fileOf(name), "utf8")),
  isParent: (name) => process.env["XPC_SERVICE_NAME"] === name,
  stopCommand: (name) => `launchctl bootout ${serviceOf(name)}`,
  logCommand: () => "coterie logs",
  readLog: async (name) => readAgentLog(name),
};

export function launchdOf(dataDir: string): JobManager {
  return {
    supervisor,
    stateOf: (name) => agentState(name, dataDir),
    enable: (job, startsNow) => {
      const file = fileOf(job.name);
      return installFile(file, launchdAgent(job, prepareLog(job.name, dataDir)), async () => {
        await succeeds(["launchctl", "enable", serviceOf(job.name)]); // `launchctl disable` outlasts the file.
        if (startsNow) await load(job.name);
      });
    },
    disable: async (name) => rmSync(fileOf(name), { force: true }),
    enabledFile,
    commandIn,
    startsAtBoot: () => false,
    advice: localNetworkAdvice && `${localNetworkAdvice}; ${filePrivacyAdvice}`,
  };
}
