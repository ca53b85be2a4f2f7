import { expect, test } from "vitest";
import { loadConfig } from "../../src/config/config.ts";
import { checkEndpoint, checkTcpTarget } from "../../src/features/programs/services/endpoint.ts";

const everywhere = ["/ip4/0.0.0.0/tcp/8082", "/ip6/::/tcp/8082"];
const load = (text: string) => loadConfig({ env: {}, file: { path: "f", text } });

test.each([
  ["network.listen", "8082", everywhere],
  ["network.listen", "[8082]", everywhere],
  ["services.gateway", '"8082"', "127.0.0.1:8082"],
  ["metrics.listen", '":8082"', "127.0.0.1:8082"],
  ["web.listen", "8082", "127.0.0.1:8082"],
])("%s takes %s", (key, text, value) => {
  expect(load(`${key} = ${text}`).items).toContainEqual(expect.objectContaining({ key, value }));
});

test.each(["network.announce = 8082", "web.listen = 65536", "metrics.listen = -1"])(
  "%s is refused with an example",
  (text) => expect(() => load(text)).toThrow("such as"),
);

test.each(["8082", ":8082", "LOCALHOST:8082", "http://localhost:8082/"])(
  "for a service, %s is a port on loopback",
  (text) => {
    expect(checkEndpoint(text, "a forward")).toEqual({ host: "127.0.0.1", port: 8082 });
    expect(checkTcpTarget(text)).toEqual({ kind: "tcp", host: "localhost", port: 8082 });
  },
);

test.each(["", "65536", "::1", "https://localhost:1", "http://localhost:1/path"])(
  "%j is not the address of a service",
  (text) => expect(() => checkTcpTarget(text)).toThrow("is not an address"),
);
