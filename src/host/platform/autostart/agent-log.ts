/** The log of a launchd agent that cannot log to its data directory. */
import { homedir } from "node:os";
import { join } from "node:path";

export function agentLogFile(name: string): string {
  return join(homedir(), "Library/Logs", `${name}.log`);
}

/** Undefined unless one of Coterie's agents has started this process. The file need not exist. */
export function ownAgentLogFile(): string | undefined {
  const name = process.env["XPC_SERVICE_NAME"] ?? "";
  return /^coterie(?:-\w+)?$/.test(name) ? agentLogFile(name) : undefined;
}
