import { multiaddr } from "@multiformats/multiaddr";
import { expect, test } from "vitest";
import { diffConfig, loadConfig, setConfigValue } from "../../src/config/config.ts";
import { asWebAddress } from "../../src/config/web-address.ts";
import { webUrl } from "../../src/net/addresses.ts";

const load = (text: string) => loadConfig({ env: {}, file: { path: "f", text } });
const set = (name: string, value: string) =>
  load(setConfigValue({ path: "f", text: "" }, `network.${name}`, value));
const refusal = expect.objectContaining({
  code: "BAD_CONFIG",
  message: expect.not.stringContaining("s3cret"),
});

test.each([
  ["wss://home.example/coterie", "wss://home.example/coterie"],
  ["HTTPS://Home.Example:443/Coterie/", "wss://home.example/Coterie/"],
  ["https://home.example/", "wss://home.example/"],
  ["http://192.0.2.1", "ws://192.0.2.1/"],
  ["ws://home.example:443", "ws://home.example:443/"],
  ["wss://[2001:DB8:0::1]:8443/a/p2p/c", "wss://[2001:db8::1]:8443/a/p2p/c"],
  ["wss://bücher.example/é %2F", "wss://xn--bcher-kva.example/%C3%A9%20%2F"],
  ["/dns4/home.example/tcp/443/wss/http-path/a%2Fb", "wss://home.example/a/b"],
])("announcing %s leads to %s", (text, url) => {
  const [address = ""] = set("announce", text).config.network.announce;
  expect(multiaddr(address).toString()).toBe(address);
  expect(webUrl(address).href).toBe(url);
});

test.each([
  ["", ""],
  ["/a", "/http-path/a"],
])("a peer id may follow the path %j", (path, component) => {
  const peer = `/p2p/${"12D3KooW".padEnd(52, "a")}`;
  expect(asWebAddress(`ws://h${path}${peer}`)).toBe(`/dns/h/tcp/80/ws${component}${peer}`);
});

test.each([
  ["websocket", "4003", "127.0.0.1:4003"],
  ["websocket", "WS://0.0.0.0:4003/", "0.0.0.0:4003"],
  ["websocket", "[::1]:4003", "[::1]:4003"],
  ["websocket", "None", "off"],
  ["proxy", "OFF", "none"],
  ["proxy", "Auto", "auto"],
  ["proxy", "socks5://ann:s3cret@[::1]:1080", "socks5://ann:s3cret@[::1]:1080"],
] as const)("network.%s takes %s", (name, text, value) => {
  expect(set(name, text).config.network[name]).toBe(value);
});

test.each([
  ["announce", "wss://ann:s3cret@home.example/"],
  ["announce", "wss://home.example/?token=s3cret"],
  ["announce", "wss://home.example/#a"],
  ["announce", "wss://home.example:65536"],
  ["announce", "wss://home.example:0"],
  ["announce", "ws://0.0.0.0:4003"],
  ["announce", "ws://[::]:4003"],
  ["announce", "ftp://home.example"],
  ["announce", "home.example/coterie"],
  ["announce", "/dns/home.example/tcp/80/ws/http-path/%"],
  ["announce", `wss://home.example/${"a".repeat(256)}`],
  ["announce", "ann:s3cret@proxy:3128"],
  ["listen", "http://ann:s3cret@proxy:3128"],
  ["listen", "ws://127.0.0.1:4003"],
  ["websocket", "wss://127.0.0.1:4003"],
  ["websocket", "0"],
  ["websocket", "http://ann:s3cret@proxy:3128"],
  ["proxy", "ftp://ann:s3cret@proxy"],
  ["proxy", "http://ann:s3cret@proxy:port"],
  ["proxy", "http://ann:s3cret"],
  ["proxy", "http://ann:***@proxy:3128"],
  ["proxy", "3128"],
  ["proxy=http://ann:s3cret@proxy", ""],
])("network.%s refuses %s, and repeats no secret", (name, text) => {
  expect(() => set(name, text)).toThrow(refusal);
});

test.each(["http://a:s3cret@p", '"http://a:s3cret@p', '"http://a\\s3cret@p"', '["a:s3cret@p"]'])(
  "the error for proxy = %s has no password",
  (text) => expect(() => load(`[network]\nproxy = ${text}`)).toThrow(refusal),
);

test.each(["http://ann:s3cret@proxy:3128", "ann:s3cret@proxy:3128", "http://a@b:x@s3cret@proxy:1"])(
  "a new password in %s is a live change, and is not shown",
  (proxy) => {
    const before = set("proxy", proxy);
    const diff = diffConfig(before, set("proxy", proxy.replace("s3cret", "s3cret2")));
    expect(diff).toMatchObject({ changed: [{ key: "network.proxy" }], needRestart: [] });
    expect(JSON.stringify([before.items, diff])).not.toContain("s3cret");
  },
);
