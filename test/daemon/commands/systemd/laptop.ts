/** Performs a user's steps on a machine with a real systemd, and observes it without Coterie's commands. */
import { packagedUnit } from "../../../../scripts/package/packaged-unit.ts";
import {
  home,
  type Result,
  startUserSystemd,
  type UserSystemd,
} from "../../../support/user-systemd.ts";
import type { Daemon, Setup, Step } from "./model.ts";

export const dataDir = `${home}/.local/share/coterie`;
export const passphraseFile = `${home}/passphrase`;
const mountDisk = `mount --bind disk ${dataDir}`;

type Laptop = { readonly machine: UserSystemd; readonly peerId: string };

/** Returns a machine with a stopped node, whose data directory is a mount point. */
export async function startLaptop({ hasPackage, hasPassphrase }: Setup): Promise<Laptop> {
  const machine = await startUserSystemd();
  const dropIns = `${home}/.config/systemd/user/coterie.service.d`;
  await machine.write(`${dropIns}/retries.conf`, "[Service]\nRestartSec=2\n");
  await machine.sh(`mkdir -p -m 700 disk ${dataDir}`);
  await machine.shAsRoot(mountDisk);
  const { peerId } = JSON.parse(await machine.sh("coterie init --json"));
  if (hasPassphrase) {
    await machine.write(passphraseFile, "seven gulls over the harbour\n");
    await machine.sh(`coterie passphrase set <${passphraseFile}`);
    machine.env["COTERIE_PASSPHRASE_FILE"] = passphraseFile;
  }
  if (hasPackage) {
    const unit = packagedUnit("/opt/bin/coterie");
    await machine.shAsRoot('printf %s "$1" >/usr/lib/systemd/user/coterie.service', unit);
  }
  if (hasPackage && hasPassphrase) {
    const variable = `[Service]\nEnvironment=COTERIE_PASSPHRASE_FILE=${passphraseFile}\n`;
    await machine.write(`${dropIns}/passphrase.conf`, variable);
  }
  await machine.systemctl("daemon-reload");
  return { machine, peerId };
}

const upInTerminal = `
: >terminal
coterie up >terminal 2>&1 &
until grep -q "coterie is up" terminal; do kill -0 $! || { cat terminal >&2; exit 1; }; sleep 0.1; done`;

/** Returns the result of a command. Any other step rejects if it fails. */
export async function perform(machine: UserSystemd, step: Step): Promise<Result> {
  const [program, ...words] = step.split(" ");
  if (step === "coterie up") return machine.run("sh", "-c", upInTerminal);
  if (program === "coterie") return machine.coterie(...words);
  if (program === "systemctl") return machine.systemctl(...words, "coterie");
  if (step === "crash") await endDaemon(machine, "KILL");
  else if (step === "Ctrl-C") await endDaemon(machine, "INT");
  else if (step === "log in again") await machine.logOut().then(() => machine.logIn());
  else if (step === "unmount disk") await machine.shAsRoot(`umount ${dataDir}`);
  else if (step === "mount disk") await machine.shAsRoot(mountDisk);
  else if (step === "remove passphrase file") await machine.sh("mv passphrase elsewhere");
  else if (step === "restore passphrase file") await machine.sh("mv elsewhere passphrase");
  else throw new Error(`unknown step: ${step}`);
  return { code: 0, out: "", err: "" };
}

/** Resolves once the daemon is reaped, by when its supervisor knows. */
async function endDaemon(machine: UserSystemd, signal: string): Promise<void> {
  const pid = await daemonPid(machine);
  await machine.sh(`kill -${signal} ${pid}; while [ -e /proc/${pid} ]; do sleep 0.05; done`);
}

/** Asks the kernel which process listens on the control socket. */
async function daemonPid(machine: UserSystemd): Promise<string | undefined> {
  const sockets = await machine.shAsRoot("ss --unix --listening --processes");
  return /\/coterie\/.*pid=(\d+)/.exec(sockets)?.[1];
}

export async function observe(machine: UserSystemd): Promise<{ daemon: Daemon; unit: string }> {
  const properties = await machine.show();
  const unit = unitIn(properties);
  const pid = await daemonPid(machine);
  if (pid === undefined) return { daemon: "none", unit };
  return { daemon: pid === properties["MainPID"] ? "supervised" : "by hand", unit };
}

/** A unit that is dead or failed, and has no job, stays so. That spares a wait for what should not happen. */
function unitIn({ SubState, Job }: Record<string, string>): string {
  if (SubState === "auto-restart") return "retrying";
  if (Job) return `${SubState}, with a job`;
  return SubState === "dead" || SubState === "failed" ? "stopped" : SubState!;
}

/** Returns the peer id of the daemon that listens on the control socket. */
export async function runningPeer(machine: UserSystemd): Promise<string> {
  const request = `curl -fsS --unix-socket ${dataDir}/control.sock http://localhost/v1/status`;
  return JSON.parse(await machine.sh(request)).peerId;
}
