import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { readSecret, readTicket } from "../../src/cli/input.ts";
import { peerIdOf } from "../../src/core/ids.ts";
import { encodeTicket } from "../../src/core/ticket.ts";

const key = new Uint8Array(32).fill(1);
const ticket = encodeTicket({
  network: { id: key, name: "home", secret: key, epoch: 1 },
  invitation: key,
  addresses: [`/ip4/192.0.2.1/tcp/4001/p2p/${peerIdOf(key)}`],
});

test.each([
  ["one line", ticket, ticket],
  ["the lines of a mail", ticket.replaceAll(/.{60}(?=.)/g, "$&\r\n  "), ticket],
  ["half a ticket and an empty line", `${ticket.slice(0, 60)}\n`, ticket.slice(0, 60)],
  ["something else", "hello", "hello"],
])("the prompt reads %s, and no further", async (_what, pasted, read) => {
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  stdin.write(`${pasted}\nnext\n`);
  expect(await readTicket(undefined, { env: {}, stdin, stderr: new PassThrough() } as never)).toBe(
    read,
  );
  expect(String(stdin.read())).toBe("next\n");
});

const wide = Buffer.from(`\ufeff${ticket}\r\n`, "utf16le");
const piped = (bytes: Buffer) => ({ env: {}, stdin: new PassThrough().end(bytes) }) as never;

test.each([wide, Buffer.from(wide).swap16()])(
  "secrets on stdin may be UTF-16 (%#)",
  async (bytes) => {
    expect(await readTicket("-", piped(bytes))).toBe(ticket);
    expect(await readTicket("-", piped(bytes.subarray(2)))).toBe(ticket);
    expect((await readSecret(piped(bytes), "Root key: ")).trim()).toBe(ticket);
  },
);
