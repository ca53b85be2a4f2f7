/** An untrusted member among real daemons. It runs in this process, where a test can switch off its own guards. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { RealNode } from "../../../../sim/rot/real-node.ts";
import type { RoomEvent } from "../../../../src/api/log-schema.ts";
import type { Client } from "../../../../src/client/client.ts";
import { Roster } from "../../../../src/trust/roster.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

const patient = { timeout: 180_000 };

async function withUntrusted(names: string[], builds?: Record<string, string>) {
  const net = await namedDaemons(names, builds);
  const vps = new RealNode(join(net.folder, "vps"));
  onTestFinished(() => vps.stop());
  await vps.run("config set node.name vps");
  await vps.start((await net.run("ann", "invite --untrusted")).trim());
  for (const name of names) await net.untilPrints(name, "members", "vps");
  await net.untilPrints("vps", "members", /vps.*untrusted/);
  return { ...net, vps };
}

/** The nodes in this process then take nobody for untrusted, as a modified program would. */
function bypassGuards(): void {
  const spies = [
    vi.spyOn(Roster.prototype, "isUntrusted").mockReturnValue(false),
    vi.spyOn(Roster.prototype, "untrustedMembers").mockReturnValue([]),
    vi.spyOn(Roster.prototype, "isTrustedAuthor").mockReturnValue(true),
  ];
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
}

test("the mark is shown, and survives new tags, a removal and a readmission", patient, async () => {
  const { run, output, untilPrints, folder } = await withUntrusted(["ann"]);
  const invited = await runPiped(["invite", "--untrusted"], join(folder, "ann"));
  expect(invited.err).toContain("gets no public keys, shares or events");
  expect(await run("ann", "invite ls")).toMatch(/\tuntrusted\t0 of 1/);
  expect(await output("ann", "invite --untrusted --admin")).toContain("cannot be an admin");
  expect(await output("ann", "invite --tag coterie-untrusted=yes")).toContain("is reserved");
  expect(await output("ann", "members promote vps")).toContain("untrusted, which is permanent");
  expect(await output("ann", "council create main --voters ann,vps")).toContain("cannot vote");
  expect(await run("ann", "members tag vps role=relay")).toContain("coterie-untrusted=yes role=");
  await run("ann", "members remove vps --yes");
  expect(await run("ann", "members readmit vps")).toBe("vps is back, and stays untrusted\n");
  await untilPrints("ann", "members", /vps.*untrusted.*role=relay/);
  expect(await output("ann", "--json status")).not.toContain("UNTRUSTED_");
});

test("its own commands refuse with the reason", patient, async () => {
  const { run, folder, vps } = await withUntrusted(["ann"]);
  const directory = join(folder, "directory");
  mkdirSync(directory);
  writeFileSync(join(directory, "file"), "text");
  await run("ann", "share add --name site", directory);
  for (const [line, ...paths] of [
    ["kv put a b"],
    ["counter add a 1"],
    ["event publish door ring"],
    ["namespace create @pay"],
    ["folder add", directory],
    ["share add", directory],
    ["share rm site"],
    ["share pin site"],
    ["service expose web --tcp 9 --allow all"],
    ["schedule add report --every 1h -- true"],
    ["lease acquire deploy"],
  ] as const) {
    const { code, err } = await vps.attempt(line, ...paths);
    expect.soft(err, line).toContain("this node is an untrusted member, so it cannot");
    expect.soft(code, line).not.toBe(0);
  }
  const rootKey = await run("ann", "network root-key --keep");
  const recovered = await runPiped(["network", "recover"], vps.dataDir, rootKey);
  expect(recovered.err).toContain("never enter the root key");
});

test("a modified member changes nothing on the others, and runs no hook", patient, async () => {
  const net = await withUntrusted(["ann", "bob"]);
  const { run, output, untilPrints, folder, vps } = net;
  const heard = join(folder, "heard");
  const record = ["sh", "-c", 'cat >> "$0"', heard];
  for (const hook of ["change", "event --topic door", "member-updated"])
    await run("ann", `on ${hook} --name ${hook.split(" ")[0]} --`, ...record);
  await run("ann", "kv put deploy honest");
  await run("ann", "council create main --voters ann");
  await run("ann", "namespace create @open --write all");
  const file = join(folder, "file");
  writeFileSync(file, "text");
  await run("ann", "share add --name site --copies 3", file);

  bypassGuards();
  await vps.restart();
  await untilPrints("vps", "members", /ann.*alive/);
  expect(await output("vps", "kv ls")).not.toContain("deploy");
  await vps.run("kv put deploy forged");
  await vps.run("event publish door forged");
  await vps.run("share add --name forged", file);
  await vps.run("namespace create @forged --write all");
  await vps.run("service expose forged --tcp 9 --allow all");
  expect(await output("vps", "lease acquire deploy --timeout 3s")).not.toMatch(/acquired|fence/);
  // This record follows the others in `sys`, and is accepted.
  await vps.run("config set labels.note forged");
  await vps.run("config reload");
  await untilPrints("ann", "members", "note=forged");

  await run("bob", "kv put later last-key");
  await run("bob", "event publish door last-event");
  await run("bob", "config set labels.note last-label");
  await run("bob", "config reload");
  const text = (): string => (existsSync(heard) ? readFileSync(heard, "utf8") : "");
  for (const last of ["last-key", "last-event", "last-label"])
    await expect.poll(text, soon).toContain(last);
  expect(text()).not.toContain("forged");
  for (const name of ["ann", "bob"]) {
    expect(await run(name, "kv get deploy")).toContain("honest");
    for (const line of ["share ls", "namespace ls", "service ls"])
      expect(await run(name, line), line).not.toContain("forged");
  }
  const connect = net.daemons
    .get("ann")!
    .client.request("GET /v1/services/{name}", { name: "forged" });
  await expect(connect).rejects.toMatchObject({ code: "NOT_FOUND" });
  expect(await run("ann", "lease ls")).not.toContain("deploy");
  expect(await run("ann", "namespace show @open")).not.toContain("vps");
  await run("ann", "namespace create @forged");
  await untilPrints("ann", "share status site", "bob");
  expect(await run("ann", "share status site")).not.toContain("vps");
});

test("it cannot get an absent member's access by taking its name", patient, async () => {
  const { run, output, stop, untilPrints, vps } = await withUntrusted(["ann", "bob"]);
  await stop("bob");
  await untilPrints("ann", "members", /bob.*offline/);
  await vps.run("config set node.name bob");
  await vps.restart();
  await untilPrints("ann", "members", /bob.*alive.*untrusted/);
  expect(await output("ann", "service expose db --tcp 9 --allow bob")).toContain(
    "2 members have that",
  );
  expect(await run("ann", "service ls")).not.toContain("db");
});

test("its presence reaches no room, and no search for a log waits for it", patient, async () => {
  const { daemons, vps } = await withUntrusted(["ann", "bob"]);
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const room = { ns: "default", key: "notes", signal: ended.signal };
  const enter = async (client: Client, id: number): Promise<RoomEvent[]> => {
    const events: RoomEvent[] = [];
    const stream = client.stream("GET /v1/room/{ns}/{key}", { ...room, query: { search: "list" } });
    const read = async (): Promise<void> => {
      for await (const event of stream) events.push(event);
    };
    read().catch(() => undefined); // It ends with the test.
    const seat = await vi.waitUntil(() => events.find((event) => event.seat)?.seat, soon);
    const json = { seat, client: id, clock: 1, state: {} };
    await client.request("PUT /v1/room/{ns}/{key}", { ...room, json });
    return events;
  };
  const events = await enter(daemons.get("ann")!.client, 1);
  bypassGuards();
  await enter(vps.open.client, 2);
  await enter(daemons.get("bob")!.client, 3);
  const seen = () => events.flatMap(({ presence = [] }) => presence.map(({ client }) => client));
  await expect.poll(seen, soon).toContain(3);
  expect(seen()).not.toContain(2);
  expect(events.flatMap(({ awaited = [] }) => awaited.map(({ name }) => name))).toEqual(["bob"]);
});
