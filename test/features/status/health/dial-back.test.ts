import { expect, test } from "vitest";
import { withDialBack } from "../../../../src/features/status/health/dial-back.ts";

const hintFor = (...addresses: string[]): string =>
  withDialBack(
    "general",
    "ID",
    addresses.map((address) => `${address}/p2p/ID`),
  );

test.each([
  ["11.1.0.2:4001", ["/ip4/127.0.0.1/tcp/1", "/ip6/2a00::1/tcp/2", "/ip4/11.1.0.2/tcp/4001"]],
  ["vps.example.org:443", ["/ip4/10.0.0.2/tcp/4001", "/dns/vps.example.org/tcp/443"]],
  ["[2a00::1]:4001", ["/ip6/::1/tcp/4001", "/ip6/2a00::1/tcp/4001"]],
])("a server at %s only asks to be dialled there", (address, own) => {
  expect(hintFor(...own)).toBe(
    `on the member that made the ticket, with its daemon running, dial this machine: coterie ping ID --address ${address} -c 1`,
  );
});

test("a node without a public address keeps the general advice, and leaves the host open", () => {
  expect(hintFor("/ip4/10.0.0.2/tcp/4001")).toMatch(
    /^general; .*ping ID --address HOST:4001 -c 1$/,
  );
  expect(hintFor("/dns/example.org/tcp/443/tls/ws")).toBe("general");
});
