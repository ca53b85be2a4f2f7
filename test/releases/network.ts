/** A network of three members with every kind of data: how a release writes it, and how to read it back. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { valueBody } from "../../src/api/client/client.ts";
import type { Client } from "../../src/client/client.ts";
import { coterieJson } from "../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon, until } from "../../harness/daemon-process.ts";
import { writeErasures } from "./erasures.ts";
import { writeLocalRecords } from "./local-records.ts";
import { writePrivateData } from "./private-data.ts";
import { writeSealedCopy } from "./sealed-copy.ts";

/** The first one creates the network. */
export const memberNames = ["ann", "ben", "cat"];

const value = (content: string) => ({ kind: "text", bytes: Buffer.from(content) }) as const;

export async function untilEqual(daemons: readonly DaemonProcess[]): Promise<void> {
  await until(
    "all have the same state",
    async () => {
      const all = await Promise.all(daemons.map(({ client }) => client.request("GET /v1/status")));
      return new Set(all.map(({ state }) => state.digest)).size === 1;
    },
    45_000,
  );
}

/** Leaves a data directory and a backup of each member in `folder`. Returns what `readNode` found on each. */
export async function writeNetwork(build: string, folder: string): Promise<object[]> {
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
    for (const write of [writeSealedCopy, writeErasures, writeLocalRecords])
      await write(build, folder);
    for (const [member, name] of memberNames.entries()) {
      for (const setting of Object.entries(settingsOf(name)))
        await run(member, `config set ${setting.join(" ")}`);
      const joining =
        member === 0
          ? []
          : ["--join", (await daemons[0]!.client.request("POST /v1/invite")).ticket];
      daemons.push(await launch(member, joining));
    }
    await untilEqual(daemons);
    await writeApart(daemons, "default");
    // A stop compacts a member's edits of a long document. The last stop must not change what was recorded.
    daemons[0]!.signal("SIGTERM");
    await daemons[0]!.ended;
    daemons[0] = await launch(0);
    await untilEqual(daemons);
    mkdirSync(join(folder, "album"));
    writeFileSync(join(folder, "album/photo"), "a photo");
    for (const [member, line] of commandsIn(folder)) await run(member, line);
    await until(
      "all have the album",
      async () =>
        (await daemons[0]!.client.request("GET /v1/shares/{name}", { name: "album" })).shares[0]!
          .copies === 3,
    );
    await writePrivateData(daemons, build, folder);
    await untilEqual(daemons);
    for (const [member, name] of memberNames.entries())
      await run(member, `backup ${join(folder, name)}.backup`);
    return await Promise.all(daemons.map(({ client }) => readNode(client)));
  } finally {
    for (const daemon of daemons) daemon.signal("SIGTERM");
    await Promise.all(daemons.map(({ ended }) => ended));
  }
}

const settingsOf = (name: string): Record<string, string> => ({
  "node.name": name,
  "files.quota": "2GiB",
  "files.concurrent": "2",
  "labels.role": name,
  "network.rendezvousPort": "false",
  "services.answerMs": "9000",
  "sync.intervalMs": "2000",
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
async function writeApart(daemons: readonly DaemonProcess[], ns: string): Promise<void> {
  const peers = daemons.map(({ info }) => info.peerId);
  for (const { client, info } of daemons)
    await client.request("PUT /v1/faults", {
      json: { blockedPeers: peers.filter((peer) => peer !== info.peerId) },
    });
  for (const {
    client,
    info: { name },
  } of daemons) {
    await client.request("POST /v1/kv/{ns}", {
      ns,
      json: {
        ops: [
          { key: name, value: { é: [1] } },
          { key: "gone", value: name },
          { key: "bytes", valueBase64: "AP8=" },
        ],
      },
    });
    await client.request("DELETE /v1/kv/{ns}/{key}", { ns, key: "gone" });
    await client.request("PUT /v1/multi/{ns}/{key}", {
      ns,
      key: "owner",
      ...valueBody(value(name)),
    });
    for (const by of [5, -1])
      await client.request("POST /v1/counter/{ns}/{key}", {
        ns,
        key: "visits",
        json: { by: String(by) },
      });
    await client.request("POST /v1/set/{ns}/{key}", {
      ns,
      key: "fruit",
      json: { add: [name, "gone"] },
    });
    await client.request("POST /v1/set/{ns}/{key}", {
      ns,
      key: "fruit",
      json: { remove: ["gone"] },
    });
    // enough for checkpoints
    for (let count = 0; count < (name === "ann" ? 140 : 2); count++) {
      await client.request("POST /v1/log/{ns}/{key}", {
        ns,
        key: "diary",
        ...valueBody(value(`${name} ${count}`)),
      });
      await client.request("POST /v1/doc/{ns}/{key}/edit", {
        ns,
        key: "notes",
        json: { edits: [[0, 0, name[count % 3]!]] },
      });
    }
  }
  for (const { client } of daemons)
    await client.request("PUT /v1/faults", { json: { blockedPeers: [] } });
  await untilEqual(daemons);
}

/** With authors and timestamps. */
export async function readValues(client: Client, ns: string): Promise<object> {
  const { items } = await client.request("GET /v1/log/{ns}/{key}", {
    ns,
    key: "diary",
    query: { limit: 200 },
  });
  return {
    registers: await client.request("GET /v1/kv/{ns}", { ns }),
    multi: await client.request("GET /v1/multi/{ns}/{key}", { ns, key: "owner" }),
    counter: await client.request("GET /v1/counter/{ns}/{key}", { ns, key: "visits" }),
    set: await client.request("GET /v1/set/{ns}/{key}", { ns, key: "fruit" }),
    log: items.map((item) => JSON.stringify([item.author, item.stamp, item.value])),
    document: (await client.request("GET /v1/doc/{ns}/{key}", { ns, key: "notes" })).text,
  };
}

/** What must be the same after an upgrade. The first release had no records or ranks, and users could write to `roster`. */
export async function readNode(client: Client) {
  const { peerId, name, network, state } = await client.request("GET /v1/status");
  const isFirst = state.namespaces.some((each) => each.name === "roster-old");
  const { items } = await client.request("GET /v1/config");
  const { providers, forwards } = await client.request("GET /v1/services/{name}", { name: "web" });
  return {
    identity: { peerId, name, network },
    settings: Object.fromEntries(
      items
        .filter(({ origin }) => !["default", "flag"].includes(origin))
        .map((item) => [item.key, item.value]),
    ),
    values: await readValues(client, "default"),
    namespace: state.namespaces.find((each) => each.name === "default"),
    shares: (await client.request("GET /v1/shares")).shares.map((share) => [
      share.name,
      share.root,
      share.copiesMin,
    ]),
    service: [...providers.map((each) => each.peerId), ...forwards.map(({ listen }) => listen)],
    ...(!isFirst
      ? {
          record: await client.request("GET /v1/record/{ns}/{key}", { ns: "default", key: "task" }),
          members: (await client.request("GET /v1/members")).members
            .map((each) => JSON.stringify([each.name, each.rank, each.tags]))
            .toSorted(),
        }
      : { roster: await readValues(client, "roster-old") }),
  };
}
