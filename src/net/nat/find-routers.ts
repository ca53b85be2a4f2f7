/** Finds routers that open ports: the default gateway for NAT-PMP, then UPnP devices by SSDP (UPnP Device Architecture 2.0, section 1.3). */
import { createSocket } from "node:dgram";
import { on, once } from "node:events";
import { defaultGateway } from "../../host/platform/network/routing.ts";
import type { Gateway } from "./gateway.ts";
import { natPmpGateway } from "./nat-pmp.ts";

/** For the description of a device. Another one may be the router. */
const descriptionMs = 2_000;
/** A search or its answer can be lost. Devices answer within a second (`MX`). */
const resendMs = 1_500;
const ssdp = { address: "239.255.255.250", port: 1_900 } as const;
const searchFor = (version: number): string =>
  [
    "M-SEARCH * HTTP/1.1",
    `HOST: ${ssdp.address}:${ssdp.port}`,
    'MAN: "ssdp:discover"',
    "MX: 1",
    `ST: urn:schemas-upnp-org:device:InternetGatewayDevice:${version}`,
    "\r\n",
  ].join("\r\n");

/** Yields them as they answer. Throws if the signal aborts, or if the network of this IP cannot be searched. */
export async function* findRouters(ip: string, signal: AbortSignal): AsyncGenerator<Gateway> {
  const router = await defaultGateway();
  if (router !== undefined) yield natPmpGateway(router, ip);
  yield* findUpnpRouters(ip, signal);
}

export async function* findUpnpRouters(ip: string, signal: AbortSignal): AsyncGenerator<Gateway> {
  const tried = new Set<string>();
  for await (const description of findDescriptions(ip, signal)) {
    if (tried.has(description.href)) continue;
    tried.add(description.href);
    const { upnpGateways } = await import("./upnp.ts");
    const inTime = AbortSignal.any([signal, AbortSignal.timeout(descriptionMs)]);
    yield* await upnpGateways(description, ip, inTime).catch(() => []); // it is no router
  }
}

async function* findDescriptions(ip: string, signal: AbortSignal): AsyncGenerator<URL> {
  const socket = createSocket("udp4");
  socket.on("error", () => undefined); // `on` throws it
  const search = (): void => {
    for (const version of [1, 2]) socket.send(searchFor(version), ssdp.port, ssdp.address);
  };
  let resends: NodeJS.Timeout | undefined;
  try {
    await once(socket.bind(0, ip), "listening", { signal });
    socket.setMulticastInterface(ip); // not every system infers it from the bound address
    const answers = on(socket, "message", { signal });
    search();
    resends = setInterval(search, resendMs);
    for await (const [answer, { address }] of answers) {
      const url = descriptionIn(String(answer));
      if (url !== undefined && url.hostname === address) yield url; // a device speaks for itself only
    }
  } finally {
    clearInterval(resends);
    socket.close();
  }
}

function descriptionIn(answer: string): URL | undefined {
  const [, location = ""] = /^location:[ \t]*(\S+)/im.exec(answer) ?? [];
  return URL.parse(location) ?? undefined;
}
