import { endpointText } from "../../../api/local-port.ts";
import { allowRuleText } from "../../../membership/access.ts";
import { isRemote } from "./endpoint.ts";
import { healthCheckText } from "./health-check.ts";
import type { ExposedService } from "./local-services.ts";
import type { ServiceExpose } from "./routes.ts";

/** The reverse of `parseExposedService`. */
export function settingsOf(service: ExposedService): ServiceExpose {
  const { target, http, allow, health, hostHeader, pool, weight } = service;
  return {
    ...(target.kind === "tcp" ? { tcp: endpointText(target) } : { unix: target.path }),
    ...(target.kind === "tcp" && isRemote(target) && { remote: true }),
    http,
    allow: allow.map(allowRuleText),
    ...(health !== undefined && { health: healthCheckText(health) }),
    ...(health?.codes !== undefined && { healthCodes: health.codes }),
    ...(health?.timeoutMs !== undefined && { healthTimeoutMs: health.timeoutMs }),
    ...(hostHeader !== undefined && { hostHeader }),
    ...(pool && { pool }),
    weight,
  };
}
