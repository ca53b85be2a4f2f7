/** Commands that let the daemon start by itself when the user logs in. */
import { existsSync } from "node:fs";
import { delimiter, isAbsolute, resolve } from "node:path";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { dataDirPaths, prepareDataDir } from "../../host/data-dir/data-dir.ts";
import { isLocked } from "../../host/data-dir/lock.ts";
import { hasPassphrase } from "../../host/data-dir/passphrase.ts";
import { hasAutostart } from "../../host/platform/autostart/index.ts";
import type { Job } from "../../host/platform/autostart/manager.ts";
import { lastingPath } from "../../host/platform/autostart/lasting-path.ts";
import { isWindows } from "../../host/platform/os.ts";
import { proxyVariables } from "../../features/status/health/proxy-variables.ts";
import type { DoctorCheck } from "../../features/status/health/schema.ts";
import {
  entryProblem,
  handOver,
  missingNodeError,
  runProblem,
  unreachableProblem,
} from "./job-problems.ts";
import { rewriteEntry } from "./stale-entry.ts";
import {
  cancelRetries,
  isNodeMissing,
  jobName,
  type LoginJob,
  loginJob,
  supervisedJob,
} from "./login-job.ts";
import { untilJobAnswers } from "./supervised-start.ts";
import { keptVariables } from "../../features/status/admin/kept-variables.ts";
import { unlockNode } from "./passphrase.ts";

export function autostartCommands(autostart: Command): void {
  autostart.synonyms({ add: "on", disable: "off", enable: "on", remove: "off" });
  autostart
    .command("on")
    .summary("start the daemon now and at each login")
    .description(
      "Writes a systemd user unit on Linux, a launchd agent on macOS, and a batch file in the Startup folder on Windows. systemd and launchd restart the daemon if it fails. Each data directory is set up separately. If it has no node yet, this creates one; later starts do not, so nothing happens while its disk is not mounted.",
    )
    .examples("coterie autostart on")
    .run(turnOn);
  autostart
    .command("off")
    .summary("do not start the daemon at login any more")
    .description("Cancels pending retries. A running daemon keeps running until coterie down.")
    .examples("coterie autostart off")
    .run(turnOff);
  autostart
    .command("status")
    .summary("show whether the daemon starts at login")
    .description(
      "Also shows whether systemd or launchd is running the daemon, retrying it, or has given up.",
    )
    .examples("coterie autostart status")
    .run(status);
}

function jobOf(call: CommandContext, before: LoginJob): Job {
  const { io, dataDir } = call;
  const isProtected = hasPassphrase(dataDirPaths(dataDir));
  // An entry that is written again, as after its Node has moved, keeps the file that it needs.
  const kept = isProtected ? before.environment?.["COTERIE_PASSPHRASE_FILE"] : undefined;
  const file = io.env["COTERIE_PASSPHRASE_FILE"] ?? kept;
  if (file === undefined && isProtected) {
    throw new CoterieError("BAD_PASSPHRASE", "nobody can enter the node's passphrase at login", {
      hint: "write it to a file that only you can read, and set COTERIE_PASSPHRASE_FILE to its path",
    });
  }
  // systemd and launchd have a minimal PATH, whereas Windows passes on the user's.
  const folders = isWindows ? [] : (io.env["PATH"] ?? "").split(delimiter).filter(isAbsolute);
  return {
    name: jobName(call),
    // without its disk, the daemon would start a new network
    command: [
      lastingPath(process.execPath),
      lastingPath(io.script),
      "up",
      "--no-create",
      `--data-dir=${dataDir}`,
    ],
    environment: {
      ...(folders.length > 0 && { PATH: folders.join(delimiter) }),
      ...keptVariables(io.env),
      ...(file !== undefined && { COTERIE_PASSPHRASE_FILE: resolve(file) }),
    },
  };
}

async function turnOn(call: CommandContext): Promise<void> {
  const { dataDir, out } = call;
  const before = await loginJob(call);
  const job = jobOf(call, before);
  if (before.phase === "masked") {
    throw new CoterieError("BAD_RUNTIME", `the unit ${job.name} is masked`, {
      hint: `run: systemctl --user unmask ${job.name}`,
    });
  }
  if (before.isEnabled && isNodeMissing(dataDir)) throw missingNodeError(dataDir);
  prepareDataDir(dataDir);
  if (!existsSync(dataDirPaths(dataDir).network)) await createNode(call);
  const isRunning = isLocked(dataDir);
  await before.manager.enable(job, !isRunning);
  const after = await supervisedJob(call);
  // Unlike systemd, launchd has not waited for the daemon.
  if (!isRunning && after !== undefined && !["unknown", "stopped"].includes(after.phase))
    await untilJobAnswers(call, after);
  await status(call);
  if (isRunning && after?.phase === "running" && after.text !== before.text)
    out.noteUnlessJson(
      call.runnable(
        "to apply the changes to the running daemon, run: coterie down; then: coterie up --detach",
      ),
    );
  if (await needsShellProxy(call)) {
    const command = call.commandLine("config set network.proxy URL");
    out.note(
      `warning: a daemon started at login lacks this shell's proxy variables; run: ${command}`,
    );
  }
}

async function needsShellProxy({ dataDir, io }: CommandContext): Promise<boolean> {
  if (io.env["COTERIE_NETWORK_PROXY"]) return true;
  if (proxyVariables(io.env) === undefined) return false;
  const { readConfig } = await import("../setup.ts");
  return (await readConfig(dataDir)).config.network.proxy === "auto";
}

async function createNode(call: CommandContext): Promise<void> {
  await unlockNode(call);
  const { initNode } = await import("../setup.ts");
  await initNode({ dataDir: call.dataDir });
}

async function turnOff(call: CommandContext): Promise<void> {
  const job = await loginJob(call);
  // This comes first, or systemd would go on retrying with a packaged unit of the same name.
  await cancelRetries(job);
  if (job.phase === "failed") await job.manager.supervisor?.stop(job.name);
  if (job.isEnabled) await job.manager.disable(job.name);
  const after = await loginJob(call);
  await cancelRetries(after);
  if (after.isEnabled) {
    throw new CoterieError("BAD_RUNTIME", `${after.file} is enabled for all users`, {
      hint: `to turn it off for yourself, run: systemctl --user mask ${job.name}`,
    });
  }
  await status(call);
}

/** Adds the problems of autostart to the other checks of `doctor`, and corrects their advice to start a daemon by hand. */
export async function withAutostartChecks(
  call: CommandContext,
  checks: readonly DoctorCheck[],
): Promise<readonly DoctorCheck[]> {
  if (!hasAutostart) return checks;
  const { dataDir } = call;
  const name = "autostart";
  let job: LoginJob;
  try {
    job = await loginJob(call);
  } catch (error) {
    // such as a user without a home directory
    return [
      ...checks,
      { name, verdict: "skip", detail: toCoterieError(error).message, remedy: null },
    ];
  }
  const broken = entryProblem(dataDir, job);
  const problems = [broken, runProblem(dataDir, job), unreachableProblem(job)];
  const start = isNodeMissing(dataDir)
    ? "mount its disk, or create a new node with: coterie init"
    : "coterie up --detach";
  const advisesUp = ({ remedy }: DoctorCheck): boolean =>
    /^(?:create it with: )?coterie up$/.test(remedy ?? "");
  const corrected = (check: DoctorCheck): DoctorCheck => {
    if (broken?.fix === rewriteEntry && check.remedy === handOver)
      return { ...check, remedy: rewriteEntry };
    return job.isEnabled && advisesUp(check) ? { ...check, remedy: start } : check;
  };
  return [
    ...checks.map(corrected),
    ...problems
      .filter((problem) => problem !== undefined)
      .map(({ message, fix }): DoctorCheck => ({
        name,
        verdict: "warn",
        detail: message,
        remedy: fix,
      })),
  ];
}

async function status(call: CommandContext): Promise<void> {
  const { dataDir, out } = call;
  const job = await loginJob(call);
  const { isEnabled: enabled, manager, phase: state } = job;
  const file = enabled ? (job.file ?? null) : null;
  const atBoot = enabled && manager.startsAtBoot();
  const broken = entryProblem(dataDir, job);
  const problem = broken ?? runProblem(dataDir, job);
  if (out.json) {
    const supervised = state === "running";
    return out.printJson({
      enabled,
      atBoot,
      file,
      state,
      supervised,
      ...(problem && { problem: problem.message }),
    });
  }
  if (broken !== undefined) {
    await out.printWrapped(`broken: ${escapeText(broken.message)}`);
    return out.note(`to repair it, ${call.runnable(broken.fix)}`);
  }
  await out.printWrapped(
    enabled
      ? `on: the daemon starts ${atBoot ? "at boot" : "when you log in"}, using ${file}`
      : "off: the daemon does not start by itself",
  );
  const shown = problem ?? unreachableProblem(job);
  const now = shown?.message ?? phaseText(job);
  if (now !== undefined) await out.printWrapped(`now: ${escapeText(now)}`);
  if (shown !== undefined) out.note(call.runnable(shown.fix));
  if (enabled && !atBoot && manager.advice !== undefined) out.note(manager.advice);
}

function phaseText({ isEnabled, manager, phase }: LoginJob): string | undefined {
  if (phase === "masked") return "the unit is masked";
  if (phase === "stopped" && isEnabled) return "the daemon is stopped";
  const isActive = ["running", "starting", "stopping"].includes(phase);
  return isActive ? `the daemon is ${phase} under ${manager.supervisor?.title}` : undefined;
}
