import { expect, test } from "vitest";
import { hidePassword, parseProxy } from "../../../src/core/proxy-url.ts";
import { proxyFor } from "../../../src/net/web/proxy-setting.ts";

test.each([
  ["proxy:3128", { name: "http://proxy:3128" }],
  [" HTTP://Proxy/ ", { name: "http://proxy:80" }],
  ["https://proxy", { port: 443 }],
  ["socks5h://[::1]", { host: "::1", name: "socks5h://[::1]:1080" }],
  ["socks://proxy:80/", { port: 80 }],
  ["CORP%5Cann:p%40ss%C3%A9@proxy:1", { user: "CORP\\ann", password: "p@ssé" }],
  ["http://ann@corp:1#/?@:%@proxy:1", { user: "ann@corp", password: "1#/?@:%", host: "proxy" }],
])("%s is a proxy", (text, proxy) => {
  expect(parseProxy(text)).toMatchObject(proxy);
});

test.each([
  "",
  "socks4://ann:secret@proxy",
  "http://ann:secret@",
  "http://ann:secret",
  "http://ann:secret%40proxy:3128",
  "ann:secret@proxy:99999",
  "http:/ann:secret@proxy:0",
  "http://ann:secret@wpad/proxy.pac",
  `socks5://ann:${"secret".repeat(50)}@proxy`,
])("invalid proxy %# is refused without showing its password", (text) => {
  const message = expect.not.stringContaining("secret");
  expect(() => parseProxy(text)).toThrow(expect.objectContaining({ code: "BAD_CONFIG", message }));
  expect(hidePassword(text)).not.toContain("secret");
});

test("only the password is hidden", () => {
  expect(hidePassword("http://ann://a@b#@proxy:1")).toBe("http://ann:***@proxy:1");
  for (const text of ["auto", "proxy:1", "http://ann@proxy:1/", "http://[fd00::a]:1"]) {
    expect(hidePassword(text)).toBe(text);
  }
});

test.each([
  ["wss://a", "auto", { https_proxy: "one", HTTPS_PROXY: "two", all_proxy: "two" }, "one"],
  ["wss://a", "auto", { https_proxy: "", http_proxy: "two", ALL_PROXY: "one" }, "one"],
  ["ws://a", "auto", { HTTP_PROXY: "one", https_proxy: "two" }, "one"],
  ["ws://a", "auto", { HTTPS_PROXY: "one" }, "one"],
  ["ws://127.0.0.1", "auto", { HTTPS_PROXY: "one" }, undefined],
  ["wss://a", "none", { HTTPS_PROXY: "one" }, undefined],
  ["wss://a", "one:1", { HTTPS_PROXY: "two", NO_PROXY: "*" }, "one"],
])("%s with %s and %j uses the proxy %s", (url, setting, env, host) => {
  expect(proxyFor(new URL(url), setting, env)?.host).toBe(host);
});

test.each([
  ["*", "a.test", true],
  ["x, A.test ,y", "home.a.test", true],
  ["x;.a.test", "a.test.", true],
  ['"*.a.test"', "home.a.test", true],
  ["https://a.test/", "a.test", true],
  ["a.test:443", "a.test", true],
  ["a.test:80", "a.test", false],
  ["a.test,,.", "nota.test", false],
  ["10.0.0.0/8", "10.1.2.3", true],
  ["10.1.*.*", "10.1.2.3", true],
  ["10.1.*,2.3,10.0.0.0/99,10.0.0.0/x,::/0", "10.11.2.3", false],
  ["fd00::/8", "[fd00::1]", true],
  ["[fd00:0::1]:443", "[fd00::1]", true],
  ["fd00::1", "[fd00::2]", false],
])("NO_PROXY=%s exempts %s: %s", (list, host, isExempt) => {
  const proxy = proxyFor(new URL(`wss://${host}`), "auto", { ALL_PROXY: "one", NO_PROXY: list });
  expect(proxy === undefined).toBe(isExempt);
});
