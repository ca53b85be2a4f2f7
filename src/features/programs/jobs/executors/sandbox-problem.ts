/** Finds out why the sandbox does not work on this machine, and what its owner can do about it. */
import { readFile } from "node:fs/promises";

/** Settings of the kernel that forbid user namespaces, and the values that allow them. */
const switches = [
  { name: "kernel.apparmor_restrict_unprivileged_userns", forbids: "1", allows: "0" }, // Ubuntu
  { name: "kernel.unprivileged_userns_clone", forbids: "0", allows: "1" }, // Debian
  { name: "user.max_user_namespaces", forbids: "0", allows: "10000" },
];

/** What to tell the owner when a trial of the sandbox has failed with this message. */
export async function explainSandboxError(message: string): Promise<string> {
  if (/bwrap\W+No such file/.test(message)) {
    return "bubblewrap is not installed; install it with: apt install bubblewrap";
  }
  if (/unknown option/i.test(message)) return "bubblewrap is too old; install version 0.8 or newer";
  for (const { name, forbids, allows } of switches) {
    const value = await readFile(`/proc/sys/${name.replaceAll(".", "/")}`, "utf8").catch(() => "");
    if (value.trim() !== forbids) continue;
    return `the kernel forbids user namespaces; allow them with: sysctl ${name}=${allows}`;
  }
  return `bubblewrap does not work here: ${message}`;
}
