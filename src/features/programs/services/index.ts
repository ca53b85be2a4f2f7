/**
 * Services: programs on members' machines that other members reach by name. A provider exposes a service; clients forward a
 * local port to it, or open it in a browser through the gateway. Connections travel through tunnels between the two members.
 */
import { serviceMentions } from "./succession.ts";
import type { Feature } from "../../framework/feature.ts";
import { feature as files } from "../../files/shares/index.ts";
import { independent, type Problem, warning } from "../../framework/problem.ts";
import { underWay } from "../../framework/reporting.ts";
import { serviceProblem } from "./availability.ts";
import { downProblem, healthProblem } from "./health-problem.ts";
import { serviceLimits } from "./limits.ts";
import { type ServiceList, serviceRoutes } from "./routes.ts";
import { Services } from "./services.ts";
import { listServices, servicesSummary } from "./status.ts";

const fix = "free the port that it names, repair the file, or remove what is no longer needed";

export const feature: Feature<{ list(): ServiceList; claimed(): string[] }> = {
  name: "services",
  needs: [files],
  async start(context) {
    const services = new Services(context);
    await services.start();
    // The page lists the services all the time, and shows the answers on its next turn.
    let askedMs = -Infinity;
    const list = (): ServiceList => {
      const nowMs = context.clock.monotonicMs();
      if (nowMs - askedMs >= serviceLimits.inquiryIntervalMs) {
        askedMs = nowMs;
        void services.inquire(services.registry.names().map((name) => ({ name })));
      }
      return listServices(services);
    };
    // Unlike the list, this includes the services whose providers are all offline.
    const claimed = (): string[] =>
      services.registry.names().filter((name) => services.registry.claims(name).length > 0);
    return {
      api: { list, claimed },
      routes: serviceRoutes(services),
      status: () => servicesSummary(services),
      problems: () => problemsOf(services),
      mentions: (succession) => serviceMentions(services, succession),
      backupFiles: ["services.json", "lan.json"],
      drain: () => underWay(services.drain(), "service connection"),
      stop: () => services.stop(),
    };
  },
};

function problemsOf(services: Services): Problem[] {
  const { problems, exposed, forwards, provider } = services;
  const found = problems.map((message) => warning("SERVICE_UNAVAILABLE", message, fix));
  for (const name of exposed.keys()) {
    const health = provider.health(name);
    const problem = health && healthProblem(health);
    if (problem !== undefined) found.push(problem);
  }
  for (const service of provider.down) found.push(downProblem(service));
  const forwarded = new Map(
    forwards.map((forward) => [`${forward.name}@${forward.peer}`, forward]),
  );
  for (const forward of forwarded.values()) {
    const problem = serviceProblem(services, forward);
    if (problem === undefined) continue;
    const providers = services.bindings.providers(forward);
    const isLocal = providers.every(({ peer }) => peer === services.context.net.self);
    const unusable = independent(
      warning("FORWARD_UNUSABLE", problem.message, problem.fix),
      isLocal,
    );
    const haveFailed = !isLocal && providers.every(({ status }) => status === "failed");
    found.push(haveFailed ? { ...unusable, causedBy: "MEMBER_FAILED" } : unusable);
  }
  return found;
}
