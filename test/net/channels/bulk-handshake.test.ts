import { expect, test } from "vitest";
import { fromHex } from "../../../src/core/hex.ts";
import {
  type BulkRequest,
  type BulkResponse,
  decodeBulkRequest,
  decodeBulkResponse,
  encodeBulkRequest,
  encodeBulkResponse,
} from "../../../src/net/channels/bulk-handshake.ts";
import { codedError } from "../../support/coded-error.ts";

const [aa, bb] = ["aa".repeat(16), "bb".repeat(32)];
const psk = { identity: aa, key: new Uint8Array(32).fill(0xbb) };

const requests: [string, BulkRequest, string][] = [
  ["a stream", { purpose: "t", hosts: [] }, "000401017400"],
  [
    "a socket",
    { purpose: "blocks", hosts: ["127.0.0.1", "::1"] },
    "00170106626c6f636b7302093132372e302e302e31033a3a31",
  ],
];
const responses: [string, BulkResponse, string][] = [
  ["a socket", { kind: "socket", host: 1, port: 0x1234, psk }, `003401011234${aa}${bb}`],
  ["the stream", { kind: "stream" }, "000102"],
  ["a refusal", { kind: "refused", code: "REFUSED" }, "00020300"],
  ["an overload", { kind: "refused", code: "OVERLOADED" }, "00020301"],
];

test.each(requests)("vector: a request for %s", (_name, request, hex) => {
  expect(encodeBulkRequest(request).toHex()).toBe(hex);
  expect(decodeBulkRequest(fromHex(hex).subarray(2))).toEqual(request);
});

test.each(responses)("vector: a response with %s", (_name, response, hex) => {
  expect(encodeBulkResponse(response).toHex()).toBe(hex);
  expect(decodeBulkResponse(fromHex(hex).subarray(2))).toEqual(response);
});

test.each([
  ["another version", "02017400"],
  ["a purpose over the limit", `0141${"74".repeat(65)}00`],
  ["five hosts", `01017405${"033a3a31".repeat(5)}`],
  ["a host name", "01017401096c6f63616c686f7374"],
  ["trailing bytes", "0101740000"],
])("a request with %s is refused", async (_name, hex) => {
  await codedError(() => decodeBulkRequest(fromHex(hex)), "BAD_FORMAT");
});

test.each([
  ["an unknown kind", "04"],
  ["an unknown refusal code", "0302"],
  ["port 0", `01000000${aa}${bb}`],
  ["a short key", `01001234${aa}${"bb".repeat(31)}`],
  ["trailing bytes", "0200"],
])("a response with %s is refused", async (_name, hex) => {
  await codedError(() => decodeBulkResponse(fromHex(hex)), "BAD_FORMAT");
});
