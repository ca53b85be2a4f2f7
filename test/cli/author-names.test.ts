import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { eventStream, jsonReply } from "../../src/api/reply.ts";
import { CoterieError, type ErrorCode } from "../../src/core/errors.ts";
import { type Fixture, startFixture } from "../support/api-server.ts";
import { runOnTerminal, runPiped } from "../../harness/cli-terminal.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const namesRoute = "GET /v1/members/names";
let fixture: Fixture;
let self: string;

const shown = async (line: string) => (await runOnTerminal(line.split(" "), fixture.folder)).out;
const piped = async (line: string) => (await runPiped(line.split(" "), fixture.folder)).out;

beforeAll(async () => {
  fixture = await startFixture();
  self = fixture.context.identity.peer;
  for (const write of ["kv put", "kv put --multi", "set add", "counter add", "log append"])
    await piped(`${write} k 1`);
  await piped("record set k a=1");
});
beforeEach(() => fixture.handlers.clear());
afterAll(() => fixture.close());

function failNames(code: ErrorCode): void {
  fixture.handlers.set(namesRoute, () => {
    throw new CoterieError(code, "no names");
  });
}

function streamOn(route: string, items: readonly object[]): void {
  fixture.handlers.set(route, () =>
    eventStream(Readable.from(items), (item) => ({ data: JSON.stringify(item) })),
  );
}

test.each([
  "kv get k --all",
  "kv ls -l",
  "explain k",
  "record get k",
  "record ls -l",
  "counter ls -l",
  "set ls k -l",
  "log tail k",
])("%s shows people a name, and scripts a peer id", async (line) => {
  expect(await shown(line)).toContain("falcon");
  expect(await piped(line)).toContain(self);
  expect(await shown(`${line} --json`)).not.toContain("falcon");
});

test("a share's owner and holders appear by name", async () => {
  const file = join(temporaryFolder(), "notes");
  writeFileSync(file, "text");
  await runPiped(["share", "add", file], fixture.folder);
  streamOn("GET /v1/files/{what}/diag", [
    { step: "member", verdict: "ok", detail: `${self}: yes` },
  ]);
  for (const line of ["share ls", "share diag notes"]) {
    expect(await shown(line)).toContain("falcon");
    expect(await piped(line)).toContain(self);
  }
});

test("a failed lookup hides no data", async () => {
  failNames("INTERNAL");
  expect(await shown("log tail k")).toContain(`…${self.slice(-8)}`);
});

test.each([
  ["log tail k --follow", "GET /v1/log/{ns}/{key}/follow"],
  ["event subscribe k", "GET /v1/events/{topic}"],
  ["doc watch", "GET /v1/watch/{ns}"],
])("%s names members that join later, distinctly and safely", async (line, route) => {
  const members = [
    { peerId: "a", name: "pi" },
    { peerId: "b", name: "pi" },
    { peerId: "c", name: "x\u001b[2J" },
  ];
  let lookups = 0;
  fixture.handlers.set(namesRoute, () => jsonReply({ members: members.slice(0, ++lookups) }));
  const item = { key: "k", value: "v", data: "v", stamp: "1", writtenAt: 0, sentAt: 0 };
  streamOn(
    route,
    members.map(({ peerId }) => ({ ...item, author: peerId })),
  );
  expect(await shown(line)).toMatch(/pi.*\n.*pi b.*\n.*x\\x1b\[2J/);
});
