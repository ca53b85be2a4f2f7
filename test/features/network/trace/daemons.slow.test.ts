import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect, test } from "vitest";
import type { LiveNode } from "../../../../testnet/lab/processes/nodes.ts";
import { Trace } from "../../../../src/features/network/trace/schema.ts";
import { root, until } from "../../../../harness/daemon-process.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, outcomeOf, patient, startTestnet } from "../../../support/testnet.ts";
import { isWindows } from "../../../../src/host/platform/os.ts";

const ns = "default";

function write({ client }: LiveNode, key: string): Promise<unknown> {
  return client.request("PUT /v1/kv/{ns}/{key}", { ns, key, type: "text/plain", body: "hello" });
}

/** Traces the write until it has reached so many other members. */
async function traceOnceAt({ client }: LiveNode, key: string, reached: number): Promise<Trace> {
  let found: Trace | undefined;
  await until(`${key} is on ${reached} other members`, async () => {
    const { types } = await client.request("GET /v1/explain/{ns}/{key}", { ns, key });
    if (types.length === 0) return false;
    found = await client.request("GET /v1/trace/{ns}/{key}", { ns, key });
    return found.reached === reached;
  });
  expectSchema(Trace, found);
  return found!;
}

function arrivals({ members }: Trace): Record<string, string | null> {
  return Object.fromEntries(members.map(({ name, outcome, via }) => [name, via ?? outcome]));
}

/** Runs the commands of the guide as they stand there; only the port of the OTLP receiver is another. */
async function followGuide({ node }: LiveNode): Promise<unknown> {
  const guide = readFileSync(join(root, "docs/guides/tracing.md"), "utf8");
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)].map(([, commands]) => commands);
  const receiver = createServer().listen(0, "127.0.0.1");
  const exported = once(receiver, "request").then(async ([request, response]) => {
    const body = await json(request as IncomingMessage);
    (response as ServerResponse).end("{}");
    return body;
  });
  await once(receiver, "listening");
  const { port } = receiver.address() as AddressInfo;
  const script = blocks.join("").replaceAll("localhost:4318", `127.0.0.1:${port}`);
  const shell = `set -e; coterie() { '${process.execPath}' '${launcher}' "$@"; }\n${script}`;
  const env = { PATH: process.env["PATH"], COTERIE_DATA_DIR: node.dataDir };
  const { code, err } = await outcomeOf(
    spawn("sh", ["-c", shell], { cwd: temporaryFolder(), env }),
  );
  receiver.close();
  expect(code, err).toBe(0);
  return exported;
}

test(
  "a write is followed to every member, and one that is cut off is named until it has caught up",
  patient,
  async () => {
    const testnet = await startTestnet(3);
    const [one, two] = testnet.live() as [LiveNode, LiveNode];
    await write(one, "before");
    const whole = await traceOnceAt(two, "before", 2);
    expect(arrivals(whole)).toEqual({ "node-0": "local", "node-1": "gossip", "node-2": "gossip" });
    const writer = whole.members.find(({ name }) => name === "node-0");
    expect(writer).toMatchObject({ peerId: whole.author, receivedAt: whole.startedAt });

    if (!isWindows) {
      const exported = await followGuide(one); // its commands are for sh
      expect(exported).toHaveProperty("resourceSpans.0.scopeSpans.0.spans.0.name", "write");
    }

    await testnet.json("partition", "0-1", "2");
    await write(two, "during");
    const cut = await traceOnceAt(one, "during", 1);
    expect(arrivals(cut)).toEqual({ "node-0": "gossip", "node-1": "local", "node-2": "unknown" });

    await testnet.json("heal");
    expect(arrivals(await traceOnceAt(one, "during", 2))["node-2"]).toBe("reconciliation");

    await testnet.json("kill", "1");
    await testnet.json("start", "1");
    const later = await traceOnceAt(one, "during", 2);
    expect(later.startedAt).toBeNull();
    expect(arrivals(later)["node-1"]).toBe("stored");
  },
);
