/** One health check: its settings, and the probe that connects to the program or sends it an HTTP request. */
import { addAbortListener } from "node:events";
import { request } from "node:http";
import type { Socket } from "node:net";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import { connectTarget, isRemote, type ServiceTarget, tcpOptions } from "./endpoint.ts";
import type { Finding } from "./health-finding.ts";
import { serviceLimits } from "./limits.ts";
import type { ServiceExpose } from "./routes.ts";

export type HealthCheck = {
  /** Undefined for a check that only connects. */
  readonly path: string | undefined;
  /** Such as `200-399,401`. Like `timeoutMs`, it is undefined unless the user has set it. */
  readonly codes: string | undefined;
  readonly timeoutMs: number | undefined;
};

export type CheckedProgram = {
  readonly target: ServiceTarget;
  readonly hostHeader: string | undefined;
};

export const defaultCodes = "200-399";

/** Throws `BAD_REQUEST`. */
export function parseHealthCheck(settings: ServiceExpose): HealthCheck | undefined {
  const { health, healthCodes: codes, healthTimeoutMs: timeoutMs } = settings;
  const [, path] = /^http:(\/[\x21-\x7e]{0,1023})$/.exec(health ?? "") ?? [];
  if (health !== undefined && health !== "tcp" && path === undefined)
    refuse(`${JSON.stringify(health)} is not a health check`, "give tcp, or http:/path");
  if (codes !== undefined && path === undefined)
    refuse("status codes need an HTTP health check", "add --health http:/");
  if (timeoutMs !== undefined && health === undefined)
    refuse("a health timeout needs a health check", "add --health tcp or --health http:/");
  if (codes !== undefined) parseCodes(codes);
  return health === undefined ? undefined : { path, codes, timeoutMs };
}

function parseCodes(codes: string): { from: number; to: number }[] {
  return codes.split(",").map((range) => {
    const [, from, to = from] = /^ *([1-9]\d\d)(?:-(\d{3}))? *$/.exec(range) ?? [];
    if (Number(from) <= Number(to)) return { from: Number(from), to: Number(to) };
    const hint = "give codes and ranges, such as 200-399,401";
    return refuse(`${JSON.stringify(codes)} is not a list of HTTP status codes`, hint);
  });
}

function refuse(message: string, hint: string): never {
  throw new CoterieError("BAD_REQUEST", message, { hint });
}

export function healthCheckText({ path }: HealthCheck): string {
  return path === undefined ? "tcp" : `http:${path}`;
}

export function timeoutMsOf({ path, timeoutMs }: HealthCheck): number {
  const { targetConnectMs, healthAnswerMs } = serviceLimits;
  return timeoutMs ?? (path === undefined ? targetConnectMs : healthAnswerMs);
}

export function passes({ codes = defaultCodes }: HealthCheck, found: Finding): boolean {
  if (typeof found !== "number") return found === "connected";
  return parseCodes(codes).some(({ from, to }) => from <= found && found <= to);
}

/** Never rejects. */
export async function probe(
  program: CheckedProgram,
  check: HealthCheck,
  clock: Clock,
  signal: AbortSignal,
): Promise<Finding> {
  try {
    if (check.path !== undefined) return await probeHttp(program, check, clock, signal);
    const socket = await connectTarget(program.target, clock, timeoutMsOf(check));
    closeGently(socket.resume(), check, clock, signal);
    return "connected";
  } catch (error) {
    const { code, cause } = toCoterieError(error);
    return code === "TIMEOUT" ? "silent" : findingOf(cause);
  }
}

/**
 * Sends FIN, and waits for the program to close. Closing before the program has written all would reset the connection, which ends a server
 * without an error handler. The caller discards the input.
 */
function closeGently(socket: Socket, check: HealthCheck, clock: Clock, signal: AbortSignal): void {
  if (socket.destroyed) return;
  const destroy = (): void => void socket.destroy();
  const cancel = clock.after(Math.max(timeoutMsOf(check), serviceLimits.healthCloseMs), destroy);
  const aborting = addAbortListener(signal, destroy);
  socket.end().once("close", () => {
    cancel();
    aborting[Symbol.dispose]();
  });
}

function probeHttp(
  { target, hostHeader }: CheckedProgram,
  check: HealthCheck,
  clock: Clock,
  signal: AbortSignal,
): Promise<Finding> {
  const address = target.kind === "unix" ? { socketPath: target.path } : tcpOptions(target);
  const host = hostHeader ?? (target.kind === "tcp" && isRemote(target) ? undefined : "localhost");
  const headers = host === undefined ? {} : { host };
  return new Promise((resolve) => {
    const asked = request({ ...address, path: check.path, agent: false, headers, signal });
    let isSettled = false;
    const settle = (found: Finding): void => {
      if (isSettled) return;
      isSettled = true;
      cancel();
      if (asked.socket?.connecting === false) closeGently(asked.socket, check, clock, signal);
      else asked.destroy();
      resolve(found);
    };
    const cancel = clock.after(timeoutMsOf(check), () => {
      settle(asked.socket?.connecting === false ? "late" : "silent");
    });
    asked.on("response", (response) => settle(response.resume().statusCode ?? 500));
    asked.on("error", (error) => settle(findingOf(error)));
    asked.end();
  });
}

const findingsByErrno: Readonly<Record<string, Finding>> = {
  ECONNREFUSED: "refused",
  ENOENT: "refused",
  EACCES: "denied",
  EPERM: "denied",
  ENOTFOUND: "unknownHost",
  EAI_AGAIN: "unknownHost",
  ETIMEDOUT: "silent",
  ECONNRESET: "closed",
  EPIPE: "closed",
};

function findingOf(error: unknown): Finding {
  const code = (error as NodeJS.ErrnoException | undefined)?.code ?? "";
  return code.startsWith("HPE_") ? "notHttp" : (findingsByErrno[code] ?? "unreachable");
}
