/** A network of three members with every kind of data: how a release writes it, and how to read it back. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "../../src/client/client.ts";
import { coterieJson } from "../support/coterie-command.ts";
import { type DaemonProcess, launchDaemon, until } from "../support/daemon-process.ts";
import { hasPrivateData, writePrivateData } from "./private-data.ts";
import { hasKeepers, writeSealedCopy } from "./sealed-copy.ts";

/** The first one creates the network. */
export const memberNames = ["ann", "ben", "cat"];

const value = (content: string) => ({ kind: "text", bytes: Buffer.from(content) }) as const;

export async function untilEqual(daemons: readonly DaemonProcess[]): Promise<void> {
  await until(
    "all have the same state",
    async () => {
      const all = await Promise.all(daemons.map(({ client }) => client.status()));
      return new Set(all.map(({ state }) => state.digest)).size === 1;
    },
    45_000,
  );
}

/** Leaves a data directory and a backup of each member in `folder`. Returns what `readNode` found on each. */
export async function writeNetwork(
  build: string,
  surface: readonly string[],
  folder: string,
): Promise<object[]> {
  const daemons: DaemonProcess[] = [];
  const run = (member: number, line: string) =>
    coterieJson(line.split(" "), { build, dataDir: join(folder, memberNames[member]!) });
  const launch = (member: number, joining: readonly string[] = []) => {
    // no ephemeral ports, since the address books keep them
    const words = ["--enable-faults", "--listen", `/ip4/127.0.0.1/tcp/${17_401 + member}`];
    const dataDir = join(folder, memberNames[member]!);
    return launchDaemon({ build, dataDir, words: [...words, ...joining] });
  };
  try {
    if (hasKeepers(surface)) await writeSealedCopy(build, folder);
    for (const [member, name] of memberNames.entries()) {
      for (const [key = "", setting] of Object.entries(settingsOf(name))) {
        if (surface.includes(`setting ${key.replace(".role", "")}`))
          await run(member, `config set ${key} ${setting}`);
      }
      const joining = member === 0 ? [] : ["--join", (await daemons[0]!.client.invite()).ticket];
      daemons.push(await launch(member, joining));
    }
    await untilEqual(daemons);
    await writeApart(
      daemons,
      surface.includes("command members remove") ? ["default"] : ["default", "roster"],
    );
    // A stop compacts a member's edits of a long document. The last stop must not change what was recorded.
    daemons[0]!.signal("SIGTERM");
    await daemons[0]!.ended;
    daemons[0] = await launch(0);
    await untilEqual(daemons);
    mkdirSync(join(folder, "album"));
    writeFileSync(join(folder, "album/photo"), "a photo");
    for (const [member, line] of commandsIn(folder)) {
      if (surface.includes(`command ${line.split(" ", 2).join(" ")}`)) await run(member, line);
    }
    await until(
      "all have the album",
      async () => (await daemons[0]!.client.share("album")).shares[0]!.copies === 3,
    );
    if (hasPrivateData(surface)) await writePrivateData(daemons, build, folder);
    await untilEqual(daemons);
    for (const [member, name] of memberNames.entries())
      await run(member, `backup ${join(folder, name)}.backup`);
    return await Promise.all(daemons.map(({ client }) => readNode(client, surface)));
  } finally {
    for (const daemon of daemons) daemon.signal("SIGTERM");
    await Promise.all(daemons.map(({ ended }) => ended));
  }
}

/** A release gets those that it has. */
const settingsOf = (name: string): Record<string, string> => ({
  "node.name": name,
  "files.quota": "2GiB",
  "files.concurrent": "2",
  "gossip.coalesceMs": "1",
  "labels.role": name,
  "network.meetingPort": "false",
  "network.rendezvousPort": "false",
  "services.answerMs": "9000",
  "sync.intervalMs": "2000",
  "tags.role": name,
  profile: "server",
});

const commandsIn = (folder: string): [member: number, line: string][] => [
  [0, `share add ${folder}/album --copies 3..3`],
  [0, `share add ${folder}/album/photo --copies 1..1`],
  [0, "share pin photo"],
  [1, "service expose web --tcp 127.0.0.1:17404 --allow all"],
  [2, "service forward web --listen 127.0.0.1:17405"],
  [0, "record set task title=paint"],
  [1, "record set task done:=false"],
  [0, "members tag ben role=app"],
  [0, "council create main --voters ann,ben,cat"],
  [0, "cas put leader ann"],
];

/** Each member writes all types while it is cut off, so that the values are concurrent. */
async function writeApart(
  daemons: readonly DaemonProcess[],
  namespaces: readonly string[],
): Promise<void> {
  const peers = daemons.map(({ info }) => info.peerId);
  for (const { client, info } of daemons)
    await client.setFaults({ blockedPeers: peers.filter((peer) => peer !== info.peerId) });
  for (const {
    client,
    info: { name },
  } of daemons) {
    for (const ns of namespaces) {
      await client.kvWrite(ns, [
        { key: name, value: { é: [1] } },
        { key: "gone", value: name },
        { key: "bytes", valueBase64: "AP8=" },
      ]);
      await client.kvDelete(ns, "gone");
      await client.multiPut(ns, "owner", value(name));
      for (const by of [5, -1]) await client.counterAdd(ns, "visits", by);
      await client.setChange(ns, "fruit", { add: [name, "gone"] });
      await client.setChange(ns, "fruit", { remove: ["gone"] });
      // enough for checkpoints
      for (let count = 0; count < (name === "ann" ? 140 : 2); count++) {
        await client.logAppend(ns, "diary", value(`${name} ${count}`));
        await client.docEdit(ns, "notes", [[0, 0, name[count % 3]!]]);
      }
    }
  }
  for (const { client } of daemons) await client.setFaults({ blockedPeers: [] });
  await untilEqual(daemons);
}

/** With authors and timestamps. */
export async function readValues(client: Client, ns: string): Promise<object> {
  const { items } = await client.logTail(ns, "diary", { limit: 200 });
  return {
    registers: await client.kvList(ns, {}),
    multi: await client.multiGet(ns, "owner"),
    counter: await client.counterGet(ns, "visits"),
    set: await client.setMembers(ns, "fruit", {}),
    log: items.map((item) => JSON.stringify([item.author, item.stamp, item.value])),
    document: (await client.docGet(ns, "notes")).text,
  };
}

/** What must be the same after an upgrade. `surface` is that of the release that wrote the network. */
export async function readNode(client: Client, surface: readonly string[]) {
  const { peerId, name, network, state } = await client.status();
  const roster = state.namespaces.some((each) => each.name === "roster-old")
    ? "roster-old"
    : "roster";
  const { items } = await client.config();
  const { providers, forwards } = await client.serviceStatus("web");
  return {
    identity: { peerId, name, network },
    settings: Object.fromEntries(
      items
        .filter(({ origin }) => !["default", "flag"].includes(origin))
        .map((item) => [item.key, item.value]),
    ),
    values: await readValues(client, "default"),
    namespace: state.namespaces.find((each) => each.name === "default"),
    shares: (await client.shares()).shares.map((share) => [
      share.name,
      share.root,
      share.copiesMin,
    ]),
    service: [...providers.map((each) => each.peerId), ...forwards.map(({ listen }) => listen)],
    ...(surface.includes("command members remove")
      ? {
          record: await client.request("GET /v1/record/{ns}/{key}", { ns: "default", key: "task" }),
          members: (await client.request("GET /v1/members")).members
            .map((each) => JSON.stringify([each.name, each.rank, each.tags]))
            .toSorted(),
        }
      : { roster: await readValues(client, roster) }),
  };
}
