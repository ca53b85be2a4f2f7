import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text as readText } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { findUpnpRouters } from "../../../src/net/nat/find-routers.ts";
import { natPmpGateway } from "../../../src/net/nat/nat-pmp.ts";
import { needsLoopbackRange } from "../../support/skipping.ts";
import { manualClock } from "../fixture.ts";

const ip = "127.0.0.1";
const soap = "http://schemas.xmlsoap.org/soap/envelope/";

/** A router whose port 4001 is taken, and that only grants permanent leases. Returns its URL and its open ports. */
async function startRouter(connection: string) {
  const service = `urn:schemas-upnp-org:service:${connection}`;
  const description = `<root><device><deviceList><device><serviceList><service>
    <serviceType>${service}</serviceType><controlURL>/control</controlURL>
  </service></serviceList></device></deviceList></device></root>`;
  const opened = new Set<string>();
  const perform = (action: string | undefined, body: string): string => {
    const field = (name: string) => new RegExp(`<New${name}>(.*?)<`).exec(body)?.[1];
    const port = `${field("Protocol")} ${field("ExternalPort")}`;
    if (action === "DeletePortMapping") opened.delete(port);
    if (action === "AddPortMapping") {
      if (port === "TCP 4001") return "<errorCode>718</errorCode>";
      if (field("LeaseDuration") !== "0") return "<errorCode>725</errorCode>";
      opened.add(port);
    }
    return action === "GetExternalIPAddress"
      ? "<NewExternalIPAddress>8.8.4.7</NewExternalIPAddress>"
      : "";
  };
  const server = createServer((request, response) => {
    const action = new RegExp(`${service}#(\\w+)`).exec(String(request.headers["soapaction"]))?.[1];
    void readText(request).then((body) => {
      const result = perform(action, body);
      response.statusCode = result.includes("errorCode") ? 500 : 200;
      const envelope = `<s:Envelope xmlns:s="${soap}"><s:Body>${result}</s:Body></s:Envelope>`;
      response.end(request.url === "/control" ? envelope : description);
    });
  });
  server.listen(0, ip);
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  return { opened, url: `http://${ip}:${port}/` };
}

/** Answers each search in the local network, except the first `lost`. */
async function answerSearches(version: number, texts: readonly string[], lost = 0): Promise<void> {
  const socket = createSocket({ type: "udp4", reuseAddr: true });
  socket.on("message", (request, { address, port }) => {
    if (!request.includes(`InternetGatewayDevice:${version}`) || lost-- > 0) return;
    for (const text of texts) socket.send(text, port, address);
  });
  socket.bind(1_900);
  await once(socket, "listening");
  socket.addMembership("239.255.255.250", ip);
  onTestFinished(() => void socket.close());
}

test.each([
  [1, "WANIPConnection:1"],
  [1, "WANPPPConnection:1"],
  [2, "WANIPConnection:2"],
])(
  "IGD %i with %s is found among nonsense, and closes the port that it opened",
  async (version, connection) => {
    const { opened, url } = await startRouter(connection);
    const answer = (location: string): string => `HTTP/1.1 200 OK\r\nLocation: ${location}\r\n\r\n`;
    await answerSearches(version, [
      "NONSENSE * HTTP/1.1",
      answer("nowhere"),
      answer("http://127.0.0.2:9/"), // of another device
      answer(`http://${ip}:9/`), // nothing listens there
      answer(url),
    ]);
    const signal = AbortSignal.timeout(10_000);
    for await (const gateway of findUpnpRouters(ip, signal)) {
      expect(await gateway.map(4_001, signal)).toEqual({
        externalHost: "8.8.4.7",
        externalPort: 4_002,
      });
      expect([...opened]).toEqual(["TCP 4002"]);
      await gateway.stop(signal);
      break;
    }
    expect([...opened]).toEqual([]);
  },
);

test("a router is found although the first search is lost", async () => {
  const { url } = await startRouter("WANIPConnection:1");
  await answerSearches(1, [`HTTP/1.1 200 OK\r\nLocation: ${url}\r\n\r\n`], 1);
  const search = findUpnpRouters(ip, AbortSignal.timeout(10_000));
  expect(await search.next()).toMatchObject({ done: false });
  await search.return(undefined);
});

test("NAT-PMP maps a port for an hour and closes it, despite lost and truncated packets", async () => {
  const requests: string[] = [];
  const router = createSocket("udp4").on("message", (request, { address, port }) => {
    if (requests.push(request.toString("hex")) === 1) return;
    const answer =
      request[1] === 0 ? "008000000000000108080407" : "00820000000000010fa10fa200000e10";
    for (const hex of ["00", answer]) router.send(Buffer.from(hex, "hex"), port, address);
  });
  await once(router.bind(5_351, ip), "listening");
  onTestFinished(() => void router.close());
  const gateway = natPmpGateway(ip, ip);
  const signal = AbortSignal.timeout(10_000);
  expect(await gateway.map(4_001, signal)).toEqual({
    externalHost: "8.8.4.7",
    externalPort: 4_002,
    seconds: 3_600,
  });
  await gateway.map(4_001, signal, 4_002);
  await gateway.stop(signal);
  expect([...new Set(requests)]).toEqual([
    "0000",
    "000200000fa10fa100000e10",
    "000200000fa10fa200000e10",
    "000200000fa1000000000000",
  ]);
});

/** The router's address as an answer or announcement: 8.8.4.`host`. */
function addressPacket(epoch: number, host = 7, result = 0): Buffer {
  const packet = Buffer.of(0, 128, 0, result, 0, 0, 0, 0, 8, 8, 4, host);
  packet.writeUInt32BE(epoch, 4);
  return packet;
}

// The epoch is 100 at first. After 800 seconds it must be at least 100 + 700 - 2.
test.for([
  ["restart", addressPacket(797)],
  ["new address", addressPacket(798, 8)],
] as const)(
  "NAT-PMP notices a %s among announcements that mean nothing",
  async ([change, packet], context) => {
    needsLoopbackRange(context);
    const router = createSocket("udp4").on("message", (request, { address, port }) => {
      const mapped = Buffer.from("00820000000000640fa10fa100000e10", "hex");
      router.send(request[1] === 0 ? addressPacket(100) : mapped, port, address);
    });
    const stranger = createSocket("udp4");
    for (const [socket, host] of [
      [router, ip],
      [stranger, "127.0.0.2"],
    ] as const) {
      await once(socket.bind(5_351, host), "listening");
      onTestFinished(() => void socket.close());
      socket.setMulticastInterface(ip);
    }
    const clock = manualClock();
    const gateway = natPmpGateway(ip, ip, clock);
    const signal = AbortSignal.timeout(10_000);
    await gateway.map(4_001, signal);
    clock.pass(800_000);
    // Each of these would end the wait with the other result, if it counted.
    const [epoch, host] = change === "restart" ? [900, 9] : [0, 7];
    const round = [
      [stranger, addressPacket(epoch, host)],
      [router, addressPacket(epoch, host, 3)],
      [router, addressPacket(epoch, host).subarray(0, 11)],
      [router, addressPacket(900)],
      [router, packet],
    ] as const;
    const repeats = setInterval(() => {
      for (const [socket, bytes] of round) socket.send(bytes, 5_350, "224.0.0.1");
    }, 20);
    onTestFinished(() => clearInterval(repeats));
    expect(await gateway.untilChanged!(signal)).toBe(change);
    await expect(gateway.untilChanged!(AbortSignal.abort())).rejects.toThrow("abort");
  },
);

test("an address that cannot be used yet is an error, and ends nothing else", async () => {
  const search = findUpnpRouters("203.0.113.5", AbortSignal.timeout(10_000));
  await expect(search.next()).rejects.toThrow("EADDRNOTAVAIL");
});
