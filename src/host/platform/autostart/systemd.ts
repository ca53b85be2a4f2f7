/** Starts the daemon by a systemd unit of the user. */
import { existsSync, realpathSync, rmSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { toCoterieError } from "../../../core/errors.ts";
import type { Env } from "../os.ts";
import { systemdFolder } from "./entry-folders.ts";
import { installFile, type JobManager, type JobSupervisor, runTool, succeeds } from "./manager.ts";
import { unitEnvironment, unitJournal, unitState } from "./systemd-state.ts";
import { commandIn, systemdUnit } from "./systemd-unit.ts";

/** True if the user's units start at boot, before anyone logs in. */
function startsAtBoot(): boolean {
  return existsSync(join("/var/lib/systemd/linger", userInfo().username)); // written by logind
}

const loginHint = "log in as this user, not with su or sudo, so that systemd runs for it";
const command = (...words: string[]): string[] => ["systemctl", "--user", "--quiet", ...words];

async function systemctl(...words: string[]): Promise<void> {
  await runTool(command(...words), loginHint);
}

/** Also resets the start limit. */
async function stopUnit(name: string): Promise<void> {
  try {
    await systemctl("stop", `${name}.service`);
  } catch (error) {
    // systemd forgets a unit without a file as soon as its daemon exits.
    if ((await unitState(name)).phase !== "stopped") throw error;
  }
  await succeeds(command("reset-failed", `${name}.service`)); // This fails for an unloaded unit.
}

const supervisor: JobSupervisor = {
  title: "systemd",
  start: async (name) => {
    await stopUnit(name);
    await systemctl("start", "--no-block", `${name}.service`);
  },
  stop: stopUnit,
  environmentOf: unitEnvironment,
  isParent: () => Boolean(process.env["NOTIFY_SOCKET"]),
  stopCommand: (name) => `systemctl --user stop ${name}`,
  logCommand: (name) => `journalctl --user --unit ${name}`,
  readLog: unitJournal,
};

export function systemdOf(env: Env): JobManager {
  const folder = systemdFolder(env);
  const fileOf = (name: string): string => join(folder, `${name}.service`);
  const enabledFile = (name: string): string | undefined => {
    const link = join(folder, "default.target.wants", `${name}.service`);
    return existsSync(link) ? realpathSync(link) : undefined;
  };
  const startUnit = async (name: string): Promise<void> => {
    await stopUnit(name);
    try {
      // systemd itself ends a start that makes no progress.
      await runTool(
        command("start", `${name}.service`),
        `see: ${supervisor.logCommand(name)}`,
        process.env,
        0,
      );
    } catch (error) {
      if (enabledFile(name) === undefined) await stopUnit(name); // Autostart stays off, so nothing may retry.
      throw error;
    }
  };
  return {
    supervisor,
    stateOf: (name) =>
      unitState(name).catch((error: unknown) => {
        const file = enabledFile(name);
        const detail = toCoterieError(error).message.replace(/^systemctl .*?: /, "");
        return { phase: "unknown", isEnabled: file !== undefined, file, detail };
      }),
    enable: async (job, startsNow) => {
      try {
        await installFile(
          fileOf(job.name),
          systemdUnit({ ...job, umask: process.umask() }),
          async () => {
            await systemctl("daemon-reload");
            if (startsNow) await startUnit(job.name);
            await systemctl("enable", `${job.name}.service`);
          },
        );
      } catch (error) {
        await succeeds(command("daemon-reload")); // The earlier file is back.
        throw error;
      }
    },
    disable: async (name) => {
      await systemctl("disable", `${name}.service`);
      rmSync(fileOf(name), { force: true });
      // A reload would strip a running unit of its settings, and a logout would then skip its drain.
      const state = await unitState(name).catch(() => undefined);
      if (state?.phase !== "running") await systemctl("daemon-reload");
    },
    enabledFile,
    commandIn,
    startsAtBoot,
    advice: "to start it at boot, and to keep it when you log out, run: loginctl enable-linger",
  };
}
