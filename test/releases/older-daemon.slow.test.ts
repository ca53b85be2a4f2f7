/** The new command line and library meet a daemon that has not been restarted. */
import { expect, test } from "vitest";
import { connect } from "../../src/index.ts";
import { coterie } from "../support/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { namedDaemons } from "../support/named-daemons.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "./build.ts";

const newerLines = [
  "namespace undo @pay",
  "peers --gossip",
  "peers --providers notes",
  "service accept notes",
  "service expose notes --tcp 3000 --allow all --pool",
];

test("what the last release lacks is refused with the advice to restart", async () => {
  const dataDir = temporaryFolder();
  await daemonOfTest({ build: buildRelease(lastRelease), dataDir, words: ["--name", "ann"] });
  const run = (line: string) => coterie(line.split(" "), { dataDir });
  await run("namespace create @pay");
  for (const line of newerLines) {
    const { code, err } = await run(line);
    expect.soft(code, line).not.toBe(0);
    expect.soft(err, line).toMatch(/the running daemon .*old.*to upgrade it, run: .* restart\n$/);
  }
  expect((await run("kv get missing")).err).not.toContain("upgrade");
});

test("the library's messages, members and leases work with the last release", async () => {
  const dataDir = temporaryFolder();
  await daemonOfTest({ build: buildRelease(lastRelease), dataDir, words: ["--name", "ann"] });
  await coterie("council create main --voters ann".split(" "), { dataDir });
  const node = await connect(dataDir);
  const byAnn = { value: { a: 1 }, authorName: "ann" };
  for await (const event of node.subscribe("news")) {
    if (event.kind === "ready") await node.publish("news", { a: 1 });
    else {
      expect(event).toMatchObject(byAnn);
      break;
    }
  }
  await node.appendToLog("app", "log", { a: 1 });
  const [items, members] = [node.followLog("app", "log"), node.followMembers()];
  expect((await items.next()).value).toMatchObject(byAnn);
  expect((await members.next()).value).toMatchObject({ member: { name: "ann" } });
  expect((await members.next()).value).toEqual({ kind: "ready" });
  await Promise.all([items.return(), members.return()]);
  expect(await node.members({ status: "alive" })).toMatchObject([{ name: "ann", self: true }]);
  const fence = () => node.withLease("job", (lease) => lease.fence, { wait: false });
  expect(await fence()).toBeLessThan(await fence());
});

test("the last release's lookups are shown without hops and distances", async () => {
  const builds = { ann: buildRelease(lastRelease) };
  const { run, untilPrints } = await namedDaemons(["ann", "owl", "heron"], builds);
  await untilPrints("ann", "peers --dht", /^\d+\towl\t.*\t-$/m);
  expect(await run("ann", "peers --find owl")).toMatch(/^asked heron \([\d.]+ ms\): /);
});
