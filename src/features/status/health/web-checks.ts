/** The checks of `coterie doctor` for WebSockets and proxies. A node that uses neither has none. */
import { toCoterieError } from "../../../core/errors.ts";
import { isWeb, webUrl } from "../../../net/addresses.ts";
import { timeoutSignal } from "../../../net/timeout-signal.ts";
import type { WebRoute } from "../../../net/types.ts";
import { hasModes, othersMayRead } from "../../../host/platform/files/private-files.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { type CheckResult, modeOf, ok, runCheck, warn } from "./doctor.ts";
import { healthLimits } from "./limits.ts";
import type { DoctorCheck } from "./schema.ts";

export function webChecks(context: FeatureContext): Promise<DoctorCheck[]> {
  const { config, daemon, members, net, paths } = context;
  const { announce, proxy, websocket } = config().network;
  const own = announce.filter(isWeb);
  const checks = [...new Map([[net.self, own], ...net.webAddresses()])]
    .flatMap(([peer, addresses]) => addresses.map((address) => ({ peer, address })))
    .slice(0, healthLimits.webProbesMax)
    .map(({ peer, address }) => {
      const owner = peer === net.self ? "this node" : (members.name(peer) ?? "a member");
      const signal = timeoutSignal(healthLimits.webProbeMs, context.clock);
      return runCheck("websocket", () =>
        probe(owner, address, net.probeWeb(address, peer, signal)),
      );
    });
  if (own.length > 0 || websocket !== "off")
    checks.unshift(runCheck("announce", () => checkAnnounced(own, websocket)));
  const shown = daemon.settings().items.find(({ key }) => key === "network.proxy");
  if (hasModes && shown?.origin === paths.config && shown.value !== proxy)
    checks.push(runCheck("config-file", () => checkPasswordFile(paths.config)));
  return Promise.all(checks);
}

async function probe(
  owner: string,
  address: string,
  route: Promise<WebRoute>,
): Promise<CheckResult> {
  try {
    const { proxy, proxyProblem } = await route;
    const works = `${owner}: ${webUrl(address).href} accepts WebSockets`;
    if (proxy !== undefined) return ok(`${works} through the proxy ${proxy}`);
    return ok(proxyProblem === undefined ? works : `${works} directly; ${proxyProblem}`);
  } catch (error) {
    const { message, hint = "check network.announce on that machine" } = toCoterieError(error);
    return warn(`${owner}: ${message}`, hint);
  }
}

function checkAnnounced(own: string[], listener: string): CheckResult {
  if (own.length === 0) {
    return warn(
      `network.websocket is ${listener}, but no WebSocket address is announced to members`,
      "add its public URL, such as wss://home.example.org/coterie, to network.announce; then: coterie restart",
    );
  }
  const urls = own.map(webUrl).join(", ");
  if (listener === "off") {
    return warn(
      `network.announce has ${urls}, but network.websocket is off`,
      "set it to the address that the reverse proxy forwards to, such as 127.0.0.1:4003; then: coterie restart",
    );
  }
  return ok(`announces ${urls}; network.websocket is ${listener}`);
}

async function checkPasswordFile(path: string): Promise<CheckResult> {
  return othersMayRead((await modeOf(path)) ?? 0)
    ? warn(
        `${path} has the proxy's password, and may be read by others`,
        `chmod 600 ${quote(path)}`,
      )
    : ok("only this user can read the proxy's password");
}
