/** Writes and reads the text of the daemon's systemd unit. */
import { startTimeoutMs } from "../../process/service-manager.ts";
import type { Job } from "./manager.ts";

type UnitOptions = Omit<Job, "name"> & {
  /** By default, the unit has the umask of the user's manager. */
  readonly umask?: number;
};

/**
 * The text of the unit. It has none of systemd's sandboxing, because in a user's unit each option
 * costs a feature. Those that use seccomp imply `NoNewPrivileges`, which breaks `mail` in hooks.
 * Those for paths and capabilities take a user namespace, which hides the groups of files.
 */
export function systemdUnit({ command, environment, umask }: UnitOptions): string {
  const conditions = command
    .filter(isPackagedProgram)
    .map((path) => `ConditionPathExists=${path.replaceAll("%", "%%")}\n`);
  const settings = Object.entries(environment).map(
    ([name, value]) => `Environment=${quoteWord(`${name}=${value}`)}\n`,
  );
  if (umask !== undefined) settings.push(`UMask=${umask.toString(8).padStart(4, "0")}\n`);
  return `[Unit]
Description=Coterie, a peer-to-peer daemon for small groups of machines
StartLimitIntervalSec=0
${conditions.join("")}
[Service]
Type=notify
NotifyAccess=all
ExecStart=${quoteCommand(command)}
ExecReload=/bin/kill -HUP $MAINPID
SyslogIdentifier=coterie
${settings.join("")}Restart=on-failure
RestartSec=5
# wrong usage or configuration, and a wrong passphrase
RestartPreventExitStatus=2 6
# the daemon extends this while its start makes progress
TimeoutStartSec=${startTimeoutMs / 1_000}
TimeoutStopSec=20
# only the daemon gets SIGTERM, so that its commands can finish while it drains
KillMode=mixed
# a hook or job that takes too much memory or many processes must not stop the daemon
OOMPolicy=continue
TasksMax=infinity

[Install]
WantedBy=default.target
`;
}

/**
 * True for a path that is missing only if its package was removed. Any other may be on a disk that
 * is mounted late, and systemd does not retry a unit whose condition has failed.
 */
function isPackagedProgram(word: string): boolean {
  return /^\/usr\/(?:bin|lib)\//.test(word);
}

/** In the syntax of systemd.syntax(7), where `%` begins a specifier. */
function quoteWord(word: string): string {
  const text = word.replaceAll(/["\\]/g, "\\$&").replaceAll("%", "%%");
  return /^[\w./@:+,=%$-]+$/.test(text) ? text : `"${text}"`;
}

/** Starts a program whose path systemd would refuse or misread. `env` would take a path with `=` for a variable. */
const throughShell = `/bin/sh -c "exec \\"$$@\\"" sh `;

/** In the arguments of `ExecStart`, `$` begins a variable. The program's path has no escapes for `$`, quotes and backslashes. */
function quoteCommand(words: readonly string[]): string {
  const line = words.map((word) => quoteWord(word.replaceAll("$", "$$$$"))).join(" ");
  return /[$"'\\]/.test(words[0]!) ? throughShell + line : line;
}

/** Empty for a command that was edited to use specifiers or variables, which only systemd can resolve. */
export function commandIn(unit: string): string[] {
  const [, line = ""] = /^ExecStart=(.*)$/m.exec(unit.replace(throughShell, "")) ?? [];
  if (/[%$]/.test(line.replaceAll(/%%|\$\$/g, ""))) return [];
  return Array.from(line.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g), ([word, quoted = word]) =>
    quoted.replaceAll(/[\\%$](.)/g, "$1"),
  );
}
