import { expect, test } from "vitest";
import { typedAddress } from "../../../../src/features/network/members/typed-address.ts";

test.each([
  ["192.0.2.1", "/ip4/192.0.2.1/tcp/777"],
  [" 192.0.2.1:4001\n", "/ip4/192.0.2.1/tcp/4001"],
  ["fd00::1", "/ip6/fd00::1/tcp/777"],
  ["[fd00::1]", "/ip6/fd00::1/tcp/777"],
  ["[fd00::1]:4001", "/ip6/fd00::1/tcp/4001"],
  ["nas.local", "/dns/nas.local/tcp/777"],
  ["wss://home.test/coterie", "/dns/home.test/tcp/443/tls/ws/http-path/coterie"],
  ["/ip4/192.0.2.1/tcp/4001", "/ip4/192.0.2.1/tcp/4001"],
])("%j is %s", (typed, address) => {
  expect(typedAddress(typed, 777)).toBe(address);
});

test.each([
  "",
  "4001",
  ":4001",
  "192.0.2",
  "nas:0",
  "nas:70000",
  "0.0.0.0",
  "a b",
  "wss://a:s3cret@b",
])("%j is refused", (typed) => {
  expect(() => typedAddress(typed, 777)).toThrow(
    expect.objectContaining({
      code: "BAD_REQUEST",
      message: expect.not.stringContaining("s3cret"),
    }),
  );
});
