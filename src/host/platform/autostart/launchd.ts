/** Starts the daemon by a launchd agent of the user, which launchd loads at each login. */
import { existsSync, rmSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import { join } from "node:path";
import { waitUntil } from "../../wait.ts";
import { localNetworkAdvice } from "../local-network.ts";
import { installFile, type Job, type JobManager, runTool, succeeds } from "./manager.ts";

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

function commandIn(agent: string): string[] {
  const [, words = ""] = /ProgramArguments<\/key>(.*?)<\/array>/s.exec(agent) ?? [];
  return Array.from(words.matchAll(/<string>([^<]*)/g), ([, word = ""]) =>
    word.replaceAll("&lt;", "<").replaceAll("&gt;", ">").replaceAll("&amp;", "&"),
  );
}

const unloadMs = 10_000;

/**
 * An agent stays loaded after its daemon has ended, and `bootstrap` then fails with "5: Input/output error". So it is unloaded first, which
 * can take longer than `bootout` waits.
 */
async function load(name: string, file: string): Promise<void> {
  const domain = `gui/${userInfo().uid}`;
  const service = `${domain}/${name}`;
  const isGone = async (): Promise<boolean> => !(await succeeds(["launchctl", "print", service]));
  if (!(await isGone())) {
    await succeeds(["launchctl", "bootout", service]); // if it stays, `bootstrap` says so
    await waitUntil(isGone, { timeoutMs: unloadMs, everyMs: 100 });
  }
  const hint =
    "log in on the screen first, and allow node in System Settings > General > Login Items";
  await runTool(["launchctl", "bootstrap", domain, file], hint);
}

export function launchdOf(dataDir: string): JobManager {
  const fileOf = (name: string): string => join(homedir(), "Library/LaunchAgents", `${name}.plist`);
  return {
    enable: (job, startsNow) => {
      const file = fileOf(job.name);
      return installFile(file, launchdAgent(job, join(dataDir, "daemon.log")), async () => {
        if (startsNow) await load(job.name, file);
      });
    },
    disable: async (name) => rmSync(fileOf(name), { force: true }),
    enabledFile: (name) => (existsSync(fileOf(name)) ? fileOf(name) : undefined),
    commandIn,
    startsAtBoot: () => false,
    advice: localNetworkAdvice,
  };
}
