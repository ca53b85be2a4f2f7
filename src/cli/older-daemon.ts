/** During an upgrade, this command line meets a daemon of an earlier release that still runs. */
import type { Client, Status } from "../client/client.ts";
import { CoterieError, type ErrorCode, toCoterieError } from "../core/errors.ts";
import { isVersionBefore, oldestRelease } from "../core/versions.ts";
import { howToEnd } from "../host/platform/shell.ts";

const restartHint = "to upgrade it, run: coterie restart";
const startAnewHint = "to upgrade it, run: coterie down; then: coterie up --detach";

/** A restart runs the program in the daemon's own directory, which does not help if the new version `isElsewhere`. */
export function upgradeHint({ version, process: { pid } }: Status, isElsewhere = false): string {
  if (!isVersionBefore(version, oldestRelease)) return isElsewhere ? startAnewHint : restartHint;
  return `${startAnewHint}; if it does not stop, ${howToEnd(pid)}`;
}

/** How every release refuses an option, or a value of one, that its schemas lack. */
const unknownOption =
  /unknown (?:field|query parameter) "|^(?:body|query)\S* must (?:be one of|be equal|match)/;
/** A new setting or syntax is refused with these, and a missing field in an answer is `INTERNAL`. */
const suspectCodes: readonly ErrorCode[] = ["NO_ROUTE", "BAD_REQUEST", "BAD_CONFIG", "INTERNAL"];
const statusTimeoutMs = 3_000;

/** Adds how to upgrade to an error that the daemon's age may have caused. Its code stays. */
export async function explainOlderDaemon(
  thrown: unknown,
  client: Client | undefined,
): Promise<unknown> {
  const { code, message, hint } = toCoterieError(thrown);
  if (!suspectCodes.includes(code)) return thrown;
  const explained = (text: string, advice: string) =>
    new CoterieError(code, text, { hint: advice, cause: thrown });
  const status = await client
    ?.request("GET /v1/status", { timeoutMs: statusTimeoutMs })
    .catch(() => undefined);
  if (status === undefined || !(await isOlder(status.version))) {
    if (code !== "NO_ROUTE") return thrown;
    const text = `the running daemon may be older than this command, or lack its plugin: ${message}`;
    return explained(text, `to load a plugin or ${restartHint}`);
  }
  const upgrade = upgradeHint(status);
  const daemon = `the running daemon (${status.version})`;
  if (code === "NO_ROUTE")
    return explained(`${daemon} is too old for this command: ${message}`, upgrade);
  if (unknownOption.test(message))
    return explained(`${daemon} is too old for one of these options: ${message}`, upgrade);
  // A near miss is more likely a typo than something new.
  if (hint?.startsWith("did you mean")) return thrown;
  const note = `${daemon} is older than this command; ${upgrade}`;
  return explained(message, hint === undefined ? note : `${hint}; ${note}`);
}

export async function isOlder(other: string): Promise<boolean> {
  const { version } = await import("../host/system.ts"); // Most commands start without it.
  return isVersionBefore(other, version);
}
