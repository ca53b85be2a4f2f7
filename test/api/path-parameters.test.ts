import { expect, test } from "vitest";
import { toRequest } from "../../src/api/client/request.ts";

test("a missing path parameter is refused, and not sent as the text undefined", () => {
  expect(() => toRequest("DELETE /v1/kv/{ns}/{key}", {})).toThrow('needs "ns"');
});
