import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { findRouters } from "../../../../src/host/net/nat/find-routers.ts";

const ip = "127.0.0.1";
const service = "urn:schemas-upnp-org:service:WANIPConnection:2";
const description = `<root><device>
  <deviceType>urn:schemas-upnp-org:device:InternetGatewayDevice:2</deviceType><UDN>uuid:1</UDN>
  <serviceList><service>
    <serviceType>${service}</serviceType><controlURL>/control</controlURL><SCPDURL>/</SCPDURL>
  </service></serviceList>
</device></root>`;
const soap = "http://schemas.xmlsoap.org/soap/envelope/";
const answers: Readonly<Record<string, string>> = {
  AddAnyPortMapping: "<NewReservedPort>4001</NewReservedPort>",
  GetExternalIPAddress: "<NewExternalIPAddress>8.8.4.7</NewExternalIPAddress>",
  DeletePortMapping: "",
};

/** Returns the URL of its description, and the actions that it was asked for. */
async function startRouter() {
  const actions: string[] = [];
  const server = createServer((request, response) => {
    response.setHeader("Content-Type", "text/xml");
    const action = /#(\w+)/.exec(String(request.headers["soapaction"]))?.[1];
    if (request.url !== "/control" || action === undefined) return response.end(description);
    actions.push(action);
    const body = `<u:${action}Response xmlns:u="${service}">${answers[action]}</u:${action}Response>`;
    return response.end(`<s:Envelope xmlns:s="${soap}"><s:Body>${body}</s:Body></s:Envelope>`);
  });
  server.listen(0, ip);
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return { actions, url: `http://${ip}:${port}/` };
}

/** Answers each search in the local network. */
async function answerSearches(texts: readonly string[]): Promise<void> {
  const socket = createSocket({ type: "udp4", reuseAddr: true });
  socket.on("message", (_request, { address, port }) => {
    for (const text of texts) socket.send(text, port, address);
  });
  socket.bind(1_900);
  await once(socket, "listening");
  socket.addMembership("239.255.255.250", ip);
  onTestFinished(() => void socket.close());
}

test("a router is found among devices that answer nonsense, and opens and closes a port", async () => {
  const { actions, url } = await startRouter();
  const answer = (location: string): string => `HTTP/1.1 200 OK\r\nLocation: ${location}\r\n\r\n`;
  await answerSearches([
    "NONSENSE * HTTP/1.1",
    answer("nowhere"),
    answer("http://127.0.0.2:9/"), // of another device
    answer(`http://${ip}:9/`), // nothing listens there
    answer(url),
  ]);
  const signal = AbortSignal.timeout(10_000);
  for await (const gateway of findRouters(ip, signal)) {
    const options = { protocol: "tcp", description: "test", signal } as const;
    const mapped = await gateway.map(4_001, ip, options);
    expect(mapped).toMatchObject({ externalHost: "8.8.4.7", externalPort: 4_001 });
    await gateway.stop({ signal });
    break;
  }
  expect(actions).toEqual(["AddAnyPortMapping", "GetExternalIPAddress", "DeletePortMapping"]);
});

test("an address that cannot be used yet is an error, and ends nothing else", async () => {
  const search = findRouters("203.0.113.5", AbortSignal.timeout(10_000));
  await expect(search.next()).rejects.toThrow("EADDRNOTAVAIL");
});
