/**
 * Finds the routers of a home that open ports by UPnP, with a search by SSDP (UPnP Device Architecture 2.0, section 1.3).
 *
 * The package that opens the ports has a search of its own. It is not used: any malformed packet of the local network, or an interface
 * without a usable address yet, would end this process.
 */
import { createSocket } from "node:dgram";
import { on } from "node:events";

/** A router that opens ports. */
export type Gateway = {
  map(
    port: number,
    host: string,
    options: { protocol: "tcp"; description: string; signal: AbortSignal },
  ): Promise<{ readonly externalHost: string; readonly externalPort: number }>;
  stop(options: { signal: AbortSignal }): Promise<void>;
};

/** For the description of a device. Another one may be the router. */
const descriptionMs = 2_000;
const ssdp = { address: "239.255.255.250", port: 1_900 } as const;
const request = [
  "M-SEARCH * HTTP/1.1",
  `HOST: ${ssdp.address}:${ssdp.port}`,
  'MAN: "ssdp:discover"',
  "MX: 1",
  "ST: urn:schemas-upnp-org:device:InternetGatewayDevice:2",
  "\r\n",
].join("\r\n");

/** Yields them as they answer. Throws if the signal aborts, or if the network of this IP cannot be searched. */
export async function* findRouters(ip: string, signal: AbortSignal): AsyncGenerator<Gateway> {
  const { upnpNat } = await import("@achingbrain/nat-port-mapper");
  const client = upnpNat({ autoRefresh: false }); // its timers would outlive a failed request
  for await (const description of findDescriptions(ip, signal)) {
    const inTime = AbortSignal.any([signal, AbortSignal.timeout(descriptionMs)]);
    const gateway = await client.getGateway(description, { signal: inTime }).catch(() => undefined); // it is no router
    if (gateway === undefined) continue;
    neverSearchAgain(gateway);
    yield gateway;
  }
}

/** The package's class has more members than its interface. */
function neverSearchAgain(gateway: object): void {
  const { service } = (gateway as { readonly gateway: { readonly service: { expires: number } } })
    .gateway;
  service.expires = Number.POSITIVE_INFINITY;
}

async function* findDescriptions(ip: string, signal: AbortSignal): AsyncGenerator<URL> {
  const socket = createSocket("udp4");
  socket.on("error", () => undefined); // `on` throws it
  try {
    const answers = on(socket, "message", { signal });
    socket.bind(0, ip);
    socket.send(request, ssdp.port, ssdp.address);
    for await (const [answer, { address }] of answers) {
      const url = descriptionIn(String(answer));
      if (url !== undefined && url.hostname === address) yield url; // a device speaks for itself only
    }
  } finally {
    socket.close();
  }
}

function descriptionIn(answer: string): URL | undefined {
  const [, location = ""] = /^location:[ \t]*(\S+)/im.exec(answer) ?? [];
  return URL.parse(location) ?? undefined;
}
