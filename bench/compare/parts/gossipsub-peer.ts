/** A node of signed gossipsub with its defaults. It publishes each line of its input, and prints each message. Arguments: its port, and those to dial. */
import { createInterface } from "node:readline";
import { startGossipsub } from "./gossipsub.ts";

const node = await startGossipsub(process.argv.slice(2), { emitSelf: true });
const { pubsub } = node.services;
pubsub.addEventListener("message", ({ detail }) => process.stdout.write(detail.data));
process.stdout.write("ready\n");
for await (const line of createInterface({ input: process.stdin }))
  await pubsub.publish("bench", Buffer.from(line));
await node.stop();
