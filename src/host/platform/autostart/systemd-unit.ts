/** Writes and reads the text of the daemon's systemd unit. */
import { startTimeoutMs } from "../../process/service-manager.ts";
import type { Job } from "./manager.ts";

/**
 * The text of the unit. It restricts no paths and drops no capabilities, because in a user's unit
 * that takes a user namespace, which systemd 254 and later set up unasked. There the daemon could
 * neither see nor keep the groups of files. `RestrictSUIDSGID` would forbid it to change the mode
 * of a setgid directory.
 */
export function systemdUnit({ command, environment }: Omit<Job, "name">): string {
  const variables = Object.entries(environment).map(
    ([name, value]) => `Environment=${quoteWord(`${name}=${value}`)}\n`,
  );
  return `[Unit]
Description=Coterie, a peer-to-peer daemon for small groups of machines

[Service]
Type=notify
NotifyAccess=all
ExecStart=${quoteCommand(command)}
ExecReload=/bin/kill -HUP $MAINPID
${variables.join("")}Restart=on-failure
RestartSec=5
# wrong usage or configuration, and a wrong passphrase
RestartPreventExitStatus=2 6
# the daemon extends this while its start makes progress
TimeoutStartSec=${startTimeoutMs / 1_000}
TimeoutStopSec=20

NoNewPrivileges=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
LockPersonality=yes
SystemCallArchitectures=native
# Node 20 calls pkey_alloc; a hook that makes another forbidden call gets an error instead of SIGSYS
SystemCallFilter=@system-service @pkey
SystemCallErrorNumber=EPERM

[Install]
WantedBy=default.target
`;
}

/** In the syntax of systemd.syntax(7), where `%` begins a specifier. */
function quoteWord(word: string): string {
  const text = word.replaceAll(/["\\]/g, "\\$&").replaceAll("%", "%%");
  return /^[\w./@:+,=%$-]+$/.test(text) ? text : `"${text}"`;
}

/** In `ExecStart`, `$` begins a variable. */
const quoteCommand = (words: readonly string[]): string =>
  words.map((word) => quoteWord(word.replaceAll("$", "$$$$"))).join(" ");

/** Empty for a command that was edited to use specifiers or variables, which only systemd can resolve. */
export function commandIn(unit: string): string[] {
  const [, line = ""] = /^ExecStart=(.*)$/m.exec(unit) ?? [];
  if (/[%$]/.test(line.replaceAll(/%%|\$\$/g, ""))) return [];
  return Array.from(line.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g), ([word, quoted = word]) =>
    quoted.replaceAll(/[\\%$](.)/g, "$1"),
  );
}
