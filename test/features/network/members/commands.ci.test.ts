import { createInterface } from "node:readline";
import { type TSchema } from "typebox";
import { Value } from "typebox/value";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Invite } from "../../../../src/features/network/members/invitations.ts";
import {
  Identity,
  Member,
  Members,
  Peers,
} from "../../../../src/features/network/members/routes.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { start } from "../../../support/cli-process.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { createFeatureContext, grantTo } from "../../../support/feature-context.ts";

/** A member that failed, and whose name and tags try to control the terminal. */
const failedPeer = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";
/** A connected peer that is not a member yet. */
const newPeer = "12D3KooWGRUaeTLvNtLh5bYkQKXGR9AsYhbQQSHkGPVtbbDJMSbk";

let fixture: Fixture;
let self: string;
/** The answers to pings; without one, they time out. */
let pings: number[] = [];

beforeEach(async () => {
  const connection = {
    address: "/ip4/192.0.2.9/tcp/4001",
    direction: "outbound",
    path: "direct",
    relay: null,
    bytesIn: 5,
    bytesOut: 7,
  } as const;
  const context = await createFeatureContext({
    net: {
      peers: () => [
        { ...connection, peerId: failedPeer, connectedMs: 61_000, rttMs: 1.25 },
        { ...connection, peerId: newPeer, connectedMs: 5, rttMs: null },
      ],
      ping: async () => {
        const rttMs = pings.shift();
        if (rttMs === undefined) throw new CoterieError("TIMEOUT", "too slow");
        return rttMs;
      },
    },
  });
  self = context.identity.peer;
  await context.membership.setLabels({ role: "worker", zone: "home" });
  fixture = await startFixture(systemClock, context);
  context.admission.roster.add([grantTo(failedPeer)]);
  // after the features have started: writing to the state updates the status of members
  context.members.setMetadata(failedPeer, {
    name: "evil\u001b[2J\tname\nrow\u202e",
    version: "0.1.0",
    offline: false,
    labels: { role: "worker\u001b[2J\t\n" },
  });
  context.members.setStatus(failedPeer, "failed");
});
afterEach(() => fixture.close());

const terminal = (...words: string[]) => runOnTerminal(words, fixture.folder);

function expectShape(shape: TSchema, json: string): void {
  expect([...Value.Errors(shape, JSON.parse(json))]).toEqual([]);
}

test.each<[string, TSchema]>([
  ["id", Identity],
  ["invite", Invite],
  ["peers", Peers],
  ["members", Members],
  ["members ls", Members],
  [`members forget ${failedPeer}`, Member],
])("%s --json prints one document of the API's shape", async (command, shape) => {
  const { code, out, err } = await runPiped([...command.split(" "), "--json"], fixture.folder);
  expect({ code, err }).toEqual({ code: 0, err: "" });
  expect(out.trimEnd().split("\n")).toHaveLength(1);
  expectShape(shape, out);
});

test("an invitation is one word on stdout, and a plain warning on stderr", async () => {
  const { code, out, err } = await runPiped(["invite"], fixture.folder);
  expect({ code, out }).toEqual({ code: 0, out: expect.stringMatching(/^coterie1\w+\n$/) });
  expect(err).toMatch(/^One machine can join network home with this ticket within 23 h 59 min/);
});

test("members forget: a wrong name or wrong usage", async () => {
  expect(await runPiped(["members", "forget", "nobody"], fixture.folder)).toMatchObject({
    code: 1,
    out: "",
  });
  expect(await runPiped(["members", "forget"], fixture.folder)).toMatchObject({ code: 2, out: "" });
  expect(await runPiped(["members", "forgte", "x"], fixture.folder)).toMatchObject({
    code: 2,
    out: "",
  });
});

test("members: those that have all of the tags asked for, and the status", async () => {
  const peers = async (...words: string[]): Promise<string[]> => {
    const { out } = await runPiped(["members", "--json", ...words], fixture.folder);
    return JSON.parse(out).members.map(({ peerId }: { peerId: string }) => peerId);
  };
  expect(await peers("--status", "alive")).toEqual([self]);
  expect(await peers("--status", "failed")).toEqual([failedPeer]);
  expect(await peers("--label", "role=worker")).toEqual([self]);
  expect(await peers("--label", "role=worker", "--label", "zone=home")).toEqual([self]);
  expect(await peers("--label", "role=worker", "--label", "zone=away")).toEqual([]);
  expect(await peers("--label=constructor=x")).toEqual([]);
  expect(await peers("--label", "role=worker", "--status", "failed")).toEqual([]);
  expect(await peers("--label", "zone")).toEqual([self]);
  expect(await peers("--label", "role~work*", "--status", "failed")).toEqual([failedPeer]);
  for (const name of ["falcon", "f*n", self]) expect(await peers("ls", name)).toEqual([self]);
  expect(await peers("ls", "falco")).toEqual([]);
  const wrong = await runPiped(["members", "--label", "role="], fixture.folder);
  expect(wrong).toMatchObject({ code: 2, out: "" });
  expect(wrong.err).toContain("NAME=VALUE");
  expect((await terminal("members")).out).toContain("role=worker zone=home");
});

test("members --watch prints all members that match, then each that changes", async () => {
  const child = start(["members", "--watch", "--json", "--label", "role=worker"], {
    dataDir: fixture.folder,
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const next = async (): Promise<unknown> => {
    const line = String((await lines.next()).value);
    expectShape(Member, line);
    return JSON.parse(line);
  };
  expect(await next()).toMatchObject({ peerId: self, labels: { zone: "home" } });
  await fixture.context.membership.setLabels({ role: "worker", zone: "away" });
  expect(await next()).toMatchObject({ peerId: self, labels: { zone: "away" } });
  await fixture.context.membership.setLabels({ zone: "away" });
  expect(await next()).toMatchObject({
    peerId: self,
    status: "offline",
    gone: true,
    labels: { role: "worker" },
  });
  child.kill();
});

test("members --addresses adds a last column", async () => {
  await fixture.context.membership.setAddresses(["/ip4/192.0.2.1/tcp/1", "/ip4/192.0.2.2/tcp/2"]);
  const usual = await runPiped(["members", "ls", "falcon"], fixture.folder);
  const { out } = await runPiped(["members", "ls", "falcon", "--addresses"], fixture.folder);
  expect(usual.out).not.toContain("/ip4");
  expect(out).toMatch(/zone=home\t\/ip4\/192.0.2.1\/tcp\/1 \/ip4\/192.0.2.2\/tcp\/2\n$/);
});

test.each([
  ["agent", "up"],
  ["force-leave", "members remove"],
  ["monitor", "logs --follow"],
  ["query", "run"],
  ["reachability", "status --all"],
  ["rtt", "ping"],
  ["tags", "members tag"],
])("Serf's %s suggests %s", async (word, ours) => {
  expect((await runPiped([word], fixture.folder)).err).toContain(`did you mean "${ours}"?`);
});

test("a name from the network cannot forge a row or reach the terminal raw", async () => {
  const piped = await runPiped(["members"], fixture.folder);
  expect(piped.out.trimEnd().split("\n")).toHaveLength(2);
  expect(piped.out.split("\n")).toContain(
    `evil\\x1b[2J\\tname\\nrow\\u{202e}\tfailed\t-\tno\tmember\t0.1.0\t${failedPeer}\t-\t1.3 ms\t-\trole=worker\\x1b[2J\\t\\n`,
  );
  const shown = await terminal("members");
  expect(shown.out).toContain("evil\\x1b[2J");
  expect(shown.out).toContain("HEARD");
  // oxlint-disable-next-line no-control-regex
  expect(shown.out.replaceAll(/\u001b\[\d+m/g, "")).not.toMatch(/[\u001b\u202e]/);
});

test("peers are listed with tabs when piped and with units on a terminal", async () => {
  const { out } = await runPiped(["peers"], fixture.folder);
  expect(out.split("\n")[1]).toBe(`-\t${newPeer}\toutbound\tdirect\t5\t-\t/ip4/192.0.2.9/tcp/4001`);
  expect(out.split("\n")[0]).toContain(`\t${failedPeer}\toutbound\tdirect\t61000\t1.25\t`);
  const shown = await terminal("peers");
  expect(shown.out).toContain("1 min 1 s");
  expect(shown.out).toContain("1.3 ms");
});

test("ping shows the round-trip times and the path, and fails if no ping is answered", async () => {
  pings = [12.34];
  const some = await runPiped(["ping", failedPeer, "--count", "2"], fixture.folder);
  expect(some).toMatchObject({ code: 0, err: "" });
  const [first, second] = some.out.split("\n");
  expect(first).toMatch(/: 12\.3 ms, direct, \/ip4\/192\.0\.2\.9\/tcp\/4001$/);
  expect(second).toBe("no answer: too slow");
  const none = await runPiped(["ping", failedPeer, "--count", "1"], fixture.folder);
  expect(none).toMatchObject({ code: 1, err: expect.stringContaining("does not answer") });
  expect(await runPiped(["ping", "nobody"], fixture.folder)).toMatchObject({ code: 1, out: "" });
  expect((await runPiped(["ping", self], fixture.folder)).err).toContain("cannot ping itself");
});
