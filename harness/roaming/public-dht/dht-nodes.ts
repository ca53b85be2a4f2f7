/** A private HyperDHT for `lab.ts`. It appends each datagram from a home to a file, and ends with its input. */
import type { EventEmitter } from "node:events";
import { appendFileSync } from "node:fs";
import { createRequire } from "node:module";

type DhtNode = {
  readonly io: Record<"serverSocket" | "clientSocket", EventEmitter>;
  fullyBootstrapped(): Promise<void>;
};

const nodeCount = 100;
const roundTripMs = 40;
const [folder = "", bootstrap = "", capture = ""] = process.argv.slice(2);
const [host, port] = bootstrap.split(":");
const HyperDht = createRequire(import.meta.url)(folder);

async function start(node: DhtNode): Promise<void> {
  await node.fullyBootstrapped();
  for (const socket of [node.io.serverSocket, node.io.clientSocket]) {
    const receive = socket.listeners("message")[0]!;
    socket
      .removeAllListeners("message")
      .on("message", (data: Buffer, from: { host: string }): void => {
        if (from.host.startsWith("12.")) return void receive(data, from);
        appendFileSync(capture, data);
        setTimeout((copy) => receive(copy, from), roundTripMs, Buffer.from(data));
      });
  }
}

process.stdin.resume().on("end", () => process.kill(process.pid, "SIGKILL"));
await start(HyperDht.bootstrapper(Number(port), host, { host, bootstrap: [] }));
const options = { bootstrap: [bootstrap], ephemeral: false, firewalled: false };
for (let index = 2; index <= nodeCount; index++)
  await start(new HyperDht({ ...options, host: `12.${index}.0.1` }));
process.stdout.write("ready\n");
