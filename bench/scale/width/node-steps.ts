/** Steps that copy a whole node or namespace. */
import { createReadStream, statSync } from "node:fs";
import { NodeClient } from "../../../src/client/node-client.ts";
import { launchDaemon, until } from "../../../harness/daemon-process.ts";
import { untilListed } from "../../support/daemon-group.ts";
import { importKeys, storedKeys } from "./key-steps.ts";
import { allIf, countOf, lineCountOf, privateNamespace, type Stage, type Step } from "./stage.ts";

export async function fill(s: Stage): Promise<void> {
  await importKeys.prepare(s);
  await importKeys.run(s);
}

export const exportAll: Step = {
  name: "export",
  road: "command",
  run: (s) => s.commandOn(0, "export", s.path("all.jsonl")),
  // The file also has a header and an end.
  count: async (s) => (await lineCountOf(createReadStream(s.path("all.jsonl")))) - 2,
};

export const importAll: Step = {
  name: "import",
  road: "command",
  run: (s) => {
    s.ns = "copy";
    return s.commandOn(0, "import", s.path("all.jsonl"), "-n", "default", "--into", s.ns);
  },
  count: (s) => storedKeys(s),
};

export const catchUp: Step = {
  name: "a newcomer catches up",
  road: "command",
  run: async (s) => {
    const { ticket } = await s.api.request("POST /v1/invite", { query: {} });
    await s.startNext("--join", ticket);
    await untilListed(s.daemons, "alive", s.daemons.length);
  },
  count: (s) => storedKeys(s),
};

export const backUp: Step = {
  name: "backup",
  road: "command",
  run: (s) => s.commandOn(0, "backup", s.path("backup")),
  count: allIf((s) => statSync(s.path("backup")).size > s.items * s.valueBytes),
};

/** The restored node is checked once it has been repaired too. */
export const restore: Step = {
  name: "restore",
  road: "command",
  run: (s) => s.commandOn("restored", "--json", "restore", s.path("backup")),
  count: allIf((s, output) => String(output).includes(s.daemons[0]!.info.peerId)),
};

export const repair: Step = {
  name: "repair",
  road: "command",
  run: (s) => s.commandOn("restored", "repair"),
  count: async (s) => {
    const daemon = await launchDaemon({ build: s.build, dataDir: s.path("restored") });
    s.stepStack.defer(daemon.kill);
    return storedKeys(s, new NodeClient(daemon.client));
  },
};

const privateName = (index: number): string => `@space-${index}`;

export async function usePrivateNamespace(s: Stage): Promise<void> {
  const ns = privateNamespace;
  await s.api.request("POST /v1/namespaces/{ns}", { ns, json: { write: ["n0", "n1"] } });
  await s.sync();
  await s.nodes[1]!.client.request("PUT /v1/namespaces/{ns}/copy", { ns, query: {} });
  s.ns = ns;
}

/** Only the second member keeps a copy, so the first forwards all requests. */
export async function useShardedNamespace(s: Stage): Promise<void> {
  const ns = (s.ns = "@sharded");
  await s.api.request("POST /v1/namespaces/{ns}", { ns, json: { write: ["all"], copies: 1 } });
  await s.api.request("PATCH /v1/placement", { json: { draining: true } });
  await until("the first member has no copy", async () => {
    const { left } = await s.api.request("GET /v1/placement");
    return left.length === 0;
  });
}

export const importPrivateKeys: Step = {
  ...importKeys,
  count: (s) => storedKeys(s, s.nodes[1]),
};

export const createNamespaces: Step = {
  name: "create, join and write",
  road: "API",
  run: async (s) => {
    await s.each(async (at) => {
      const ns = privateName(at);
      await s.api.request("POST /v1/namespaces/{ns}", { ns, json: { write: ["all"] } });
      await s.node.put(ns, "key", s.value(at));
    }, 1);
    await s.sync();
    await s.each((at) =>
      s.witness.client.request("PUT /v1/namespaces/{ns}/copy", { ns: privateName(at), query: {} }),
    );
  },
  count: (s) => s.each(async (at) => (await s.witness.get(privateName(at), "key")) === s.value(at)),
};

export const removeNamespace: Step = {
  name: "namespace rm and undo",
  road: "command",
  run: async (s) => {
    await s.commandOn(0, "namespace", "rm", s.ns, "--yes");
    await s.commandOn(0, "namespace", "undo", s.ns);
    s.ns = "default"; // Only this member has the new namespace.
  },
  count: (s) => countOf(s.node.list(privateNamespace)),
};
