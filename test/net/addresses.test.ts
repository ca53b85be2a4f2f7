import { expect, test } from "vitest";
import { isNamed, isWeb, webAddress, webUrl } from "../../src/net/addresses.ts";
import { ticketAddresses } from "../../src/net/discovery/known-addresses.ts";
import { testIdentity } from "./fixture.ts";

const self = testIdentity().peer;
const other = testIdentity().peer;

test.each([
  ["/dns/example.org/tcp/443/tls/ws", "wss://example.org/"],
  ["/dns4/example.org/tcp/8443/tls/ws/http-path/a%2Fb", "wss://example.org:8443/a/b"],
  ["/ip4/192.0.2.1/tcp/80/ws/http-path/%2Fexample.org", "ws://192.0.2.1//example.org"],
  ["/ip6/2001:db8::1/tcp/443/ws", "ws://[2001:db8::1]:443/"],
])("%s is %s", (address, url) => {
  expect(webAddress(`${address}/p2p/${self}`)).toBe(address);
  expect(webUrl(address).href).toBe(url);
  expect(isNamed(address)).toBe(false);
});

test.each([
  "/dns/ws/tcp/443",
  "/dns/example.org/tcp/443/tls",
  "/dns/user@example.org/tcp/443/ws",
  "/dns/example.org/tcp/443/ws/p2p-circuit",
])("%s is not a web address", (address) => {
  expect(isWeb(address)).toBe(false);
  expect(() => webUrl(address)).toThrow("not a valid web address");
});

test("a full ticket keeps room for the web addresses that it can carry", () => {
  const web = "/dns/example.org/tcp/443/tls/ws";
  const listening = Array.from({ length: 8 }, (_, index) => `/ip4/192.0.2.${index}/tcp/4001`);
  const others = [`/ip4/198.51.100.1/tcp/4001/p2p/${other}`];
  const othersWeb = [`${web}/http-path/${"a".repeat(256)}/p2p/${other}`, `${web}/p2p/${other}`];
  expect(
    ticketAddresses({ outside: [web], listening, rendezvous: [], self, others, othersWeb }),
  ).toEqual([
    ...listening.slice(0, 5).map((address) => `${address}/p2p/${self}`),
    ...others,
    `${web}/p2p/${self}`,
    `${web}/p2p/${other}`,
  ]);
});
