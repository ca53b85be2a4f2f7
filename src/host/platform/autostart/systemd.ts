/** Starts the daemon by a systemd unit of the user. */
import { existsSync, realpathSync, rmSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import { join } from "node:path";
import type { Env } from "../os.ts";
import { installFile, type JobManager, runTool, succeeds } from "./manager.ts";
import { commandIn, systemdUnit } from "./systemd-unit.ts";

/** True if the user's units start at boot, before anyone logs in. */
function startsAtBoot(): boolean {
  return existsSync(join("/var/lib/systemd/linger", userInfo().username)); // written by logind
}

/** Earlier releases wrote these options. */
function drawbackOf(unit: string): string | undefined {
  return /^(?:PrivateUsers=yes|ProtectSystem=full)$/m.test(unit)
    ? "the unit can hide groups from the daemon, so that updates in folders lock a file's group out"
    : undefined;
}

async function startUnit(name: string): Promise<void> {
  const command = (verb: string) => ["systemctl", "--user", "--quiet", verb, `${name}.service`];
  try {
    // systemd itself ends a start that makes no progress.
    await runTool(command("start"), `see: journalctl --user --unit ${name}`, process.env, 0);
  } catch (error) {
    await succeeds(command("stop")); // or systemd would keep trying
    throw error;
  }
}

const loginHint = "log in as this user, not with su or sudo, so that systemd runs for it";

export function systemdOf(env: Env): JobManager {
  const folder = join(env["XDG_CONFIG_HOME"] || join(homedir(), ".config"), "systemd/user");
  const fileOf = (name: string): string => join(folder, `${name}.service`);
  const systemctl = async (...words: string[]): Promise<void> =>
    runTool(["systemctl", "--user", "--quiet", ...words], loginHint);
  return {
    enable: async (job, startsNow) => {
      const text = systemdUnit(job);
      await installFile(fileOf(job.name), text, async () => {
        await systemctl("daemon-reload");
        if (startsNow) await startUnit(job.name);
        await systemctl("enable", `${job.name}.service`);
      });
    },
    disable: async (name) => {
      await systemctl("disable", `${name}.service`);
      rmSync(fileOf(name), { force: true });
      await systemctl("daemon-reload");
    },
    enabledFile: (name) => {
      const link = join(folder, "default.target.wants", `${name}.service`);
      return existsSync(link) ? realpathSync(link) : undefined;
    },
    commandIn,
    drawbackOf,
    startsAtBoot,
    advice: "to start it at boot, and to keep it when you log out, run: loginctl enable-linger",
  };
}
