import dns from "node:dns";
import { expect, test, vi } from "vitest";
import { lookUpHost } from "../../../src/net/discovery/resolve-names.ts";

test("the last answer is used if the name server fails, but not if the name is gone", async () => {
  using lookup = vi.spyOn(dns, "lookup");
  const ips = [{ address: "127.0.0.1", family: 4 }];
  const lookUpWith = (error: { code: string } | null): Promise<unknown> => {
    lookup.mockImplementation(((_host: string, _options: object, found: any) => {
      found(error, error === null ? ips : undefined);
    }) as never);
    return lookUpHost("stale.test");
  };
  await expect(lookUpWith({ code: "EAI_AGAIN" })).rejects.toEqual({ code: "EAI_AGAIN" });
  expect(await lookUpWith(null)).toEqual(ips);
  expect(await lookUpWith({ code: "EAI_AGAIN" })).toEqual(ips);
  expect(await lookUpWith({ code: "EAI_FAIL" })).toEqual(ips);
  await expect(lookUpWith({ code: "ENOTFOUND" })).rejects.toEqual({ code: "ENOTFOUND" });
});
