/**
 * `DocProvider` on real daemons: `npm run bench -- yjs [--peer DIR]`. It measures how the time to open a document grows, and how long a
 * keystroke takes to a page on another member. DIR has `npm install yjs@13 ws y-websocket @y/websocket-server@0.1.1`, which is then
 * measured too. Its one server only relays, while two daemons sign, flush and verify each update.
 */
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { percentile } from "../../src/core/percentile.ts";
import { DocProvider } from "../../src/yjs.ts";
import { launchPair } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { firstLine } from "../../testnet/lab/background-process.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({ options: { peer: { type: "string" } } });
const keystrokes = 60;
/** Slow typing, in which each key is an item, and fast typing, in which keys wait for each other. */
const pausesMs = [300, 100];

async function openDocument(node: DaemonProcess, key: string): Promise<Y.Doc> {
  const provider = new DocProvider({ node, namespace: "default", key, doc: new Y.Doc() });
  await new Promise((resolve) => provider.once("sync", resolve));
  return provider.doc;
}

/** Appends one item for each keystroke, of which every tenth is at a new place. */
async function fill({ client }: DaemonProcess, key: string, count: number): Promise<void> {
  const doc = new Y.Doc();
  const updates: Uint8Array[] = [];
  doc.on("update", (update: Uint8Array) => updates.push(update));
  for (let index = 0, at = 0; index < count; index++, at++) {
    if (index % 10 === 0) at = ((index * 7_919) % 1_009) % (index + 1);
    doc.getText().insert(at, "x");
  }
  for (const body of updates)
    await client.request("POST /v1/log/{ns}/{key}", {
      ns: "default",
      key,
      type: "application/octet-stream",
      body,
    });
}

async function openingMs(node: DaemonProcess, count: number): Promise<number> {
  const startedAt = performance.now();
  const doc = await openDocument(node, `${count}`);
  const tookMs = performance.now() - startedAt;
  requireThat(doc.getText().length === count, "the document is whole");
  doc.destroy();
  return tookMs;
}

async function typingMs(from: Y.Doc, to: Y.Doc): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  for (const pauseMs of pausesMs) {
    const [typed, shown] = [from.getText(`${pauseMs}`), to.getText(`${pauseMs}`)];
    const [typedAt, times] = [[] as number[], [] as number[]];
    shown.observe(() => {
      while (times.length < shown.length) times.push(performance.now() - typedAt[times.length]!);
    });
    while (typedAt.length < keystrokes) {
      typedAt.push(performance.now());
      typed.insert(typed.length, "x");
      await sleep(pauseMs);
    }
    await until("all keys have arrived", () => times.length === keystrokes);
    figures[`median ms at a key every ${pauseMs} ms`] = rounded(percentile(times, 50));
  }
  for (const doc of [from, to]) doc.destroy();
  return figures;
}

async function peerTypingMs(folder: string): Promise<Record<string, number>> {
  const require = createRequire(join(folder, "index.js"));
  const program = join(folder, "node_modules/.bin/y-websocket-server");
  const server = spawn(process.execPath, [program], { env: { HOST: "127.0.0.1", PORT: "17234" } });
  try {
    requireThat((await firstLine(server)) !== undefined, "the server of y-websocket has started");
    const options = { WebSocketPolyfill: require("ws"), disableBc: true };
    const { WebsocketProvider } = require("y-websocket");
    const open = () =>
      new WebsocketProvider("ws://127.0.0.1:17234", "typing", new (require("yjs").Doc)(), options);
    const providers = [open(), open()];
    await until("both are synced", () => providers.every(({ synced }) => synced));
    const figures = await typingMs(providers[0].doc, providers[1].doc);
    for (const provider of providers) provider.destroy();
    return figures;
  } finally {
    server.kill();
  }
}

async function* measure(one: DaemonProcess, other: DaemonProcess): AsyncGenerator<Measurement> {
  const ours = await typingMs(
    await openDocument(one, "typing"),
    await openDocument(other, "typing"),
  );
  console.log("keystroke to another member:", ours);
  if (values.peer !== undefined) console.log("y-websocket:", await peerTypingMs(values.peer));
  await other.kill();
  const [few, many] = [[] as number[], [] as number[]];
  for (const count of [2_000, 20_000]) await fill(one, `${count}`, count);
  for (let round = 0; round < 9; round++) {
    few.push(await openingMs(one, 2_000));
    many.push(await openingMs(one, 20_000));
  }
  const [fewMs, manyMs] = [percentile(few, 50), percentile(many, 50)];
  yield {
    what: "opening 20,000 updates, against 2,000",
    wanted: 12,
    value: rounded(manyMs / fewMs),
    unit: "times",
    details: { "ms for 2,000": rounded(fewMs), "ms for 20,000": rounded(manyMs) },
  };
}

await withTemporaryFolder(async (folder) => {
  const { one, other } = await launchPair(folder);
  await using stack = new AsyncDisposableStack();
  for (const daemon of [one, other]) stack.defer(() => daemon.kill());
  await report(measure(one, other), { json: false });
});
