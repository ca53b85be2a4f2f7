/** Says why a service fails its health check, and what to do about it. */
import { durationText } from "../../../core/units.ts";
import { quote } from "../../../host/platform/shell.ts";
import { type Problem, published, warning } from "../../framework/problem.ts";
import { targetText } from "./endpoint.ts";
import { settingsOf } from "./exposure-settings.ts";
import { defaultCodes, type HealthCheck, timeoutMsOf } from "./health-check.ts";
import { type Finding, findingText } from "./health-finding.ts";
import type { HealthChecker } from "./health.ts";
import { serviceLimits } from "./limits.ts";
import type { ExposedService } from "./local-services.ts";

const advisedTimeoutMsMin = 10_000;

export function healthProblem({ service, failure, accepts }: HealthChecker): Problem | undefined {
  if (failure === undefined || service.health === undefined) return undefined;
  const effect = accepts ? "it is still used if no provider is healthy" : "connections are refused";
  const message = `service ${service.name} fails its health check: ${findingText(failure)}; ${effect}`;
  return published(warning("SERVICE_UNHEALTHY", message, fixFor(service, service.health, failure)));
}

/** For a service without a health check whose program did not accept a connection. */
export function downProblem(service: ExposedService): Problem {
  const message = `the program of service ${service.name} does not accept connections`;
  return published(
    warning("SERVICE_UNHEALTHY", message, targetFix(service, "start its program at")),
  );
}

function targetFix({ name, target }: ExposedService, step: string): string {
  return `${step} ${targetText(target)}; if it is no longer needed, run: coterie service rm ${name}`;
}

function fixFor(service: ExposedService, check: HealthCheck, found: Finding): string {
  const checking = (change: Partial<HealthCheck>): string =>
    exposeCommand({ ...service, health: { ...check, ...change } });
  const onlyConnect = `to check only that it accepts connections, run: ${checking({ path: undefined, codes: undefined })}`;
  if (typeof found === "number") {
    if (found >= 500 || found < 200) return `look at the program's log; ${onlyConnect}`;
    const codes = `${check.codes ?? defaultCodes},${found}`;
    const when =
      found === 401 || found === 403 ? "it asks for a password" : "that answer is normal";
    return `if ${when}, run: ${checking({ codes })}`;
  }
  if (found === "late") {
    const timeoutMs = Math.max(advisedTimeoutMsMin, 3 * timeoutMsOf(check));
    if (timeoutMs > serviceLimits.healthAnswerMsMax)
      return `restart it if it hangs; ${onlyConnect}`;
    return `restart it if it hangs; to allow more than ${durationText(timeoutMsOf(check))}, run: ${checking({ timeoutMs })}`;
  }
  if (found === "closed" || found === "notHttp")
    return `it may expect TLS or another protocol; ${onlyConnect}`;
  const step = found === "refused" ? "start its program at" : "check that the daemon can reach";
  return targetFix(service, step);
}

/** The command repeats every setting, since `expose` replaces them all. */
function exposeCommand(service: ExposedService): string {
  const { healthCodes, healthTimeoutMs, hostHeader, weight, ...rest } = settingsOf(service);
  const flags = {
    ...rest,
    "health-codes": healthCodes,
    "health-timeout": healthTimeoutMs && durationText(healthTimeoutMs),
    "host-header": hostHeader,
    weight: weight !== 1 && weight,
  };
  const words = Object.entries(flags).flatMap(([flag, values]) =>
    [values || []]
      .flat()
      .map((value) => (value === true ? `--${flag}` : `--${flag} ${quote(String(value))}`)),
  );
  return `coterie service expose ${service.name} ${words.join(" ")}`;
}
