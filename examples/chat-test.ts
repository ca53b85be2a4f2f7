/** Tests chat.ts on three real daemons, across a partition: `node --test chat-test.ts`. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { testnet } from "coterie/testnet";

function startChat(dataDir: string) {
  const child = spawn(process.execPath, [join(import.meta.dirname, "chat.ts")], {
    env: { ...process.env, COTERIE_DATA_DIR: dataDir },
    stdio: ["pipe", "pipe", "inherit"],
  });
  const output = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const lines: string[] = [];
  return {
    say: (text: string) => child.stdin.write(`${text}\n`),
    async untilShown(wanted: string): Promise<void> {
      while (!lines.includes(wanted)) {
        const { done, value } = await output.next();
        assert.ok(!done, `the chat ended without showing ${wanted}`);
        lines.push(value);
      }
    },
    [Symbol.dispose]: () => void child.kill(),
  };
}

// Starting daemons takes seconds, and much longer on a busy machine.
await test("what is said during a partition reaches everyone", { timeout: 120_000 }, async () => {
  await using net = await testnet({ nodes: 3 });
  using ann = startChat(net.dataDir(0));
  using bob = startChat(net.dataDir(1));
  using cat = startChat(net.dataDir(2));

  await net.partition([0], [1, 2]);
  ann.say("有人在吗？");
  bob.say("lunch at noon");
  await ann.untilShown("node-0: 有人在吗？");
  await cat.untilShown("node-1: lunch at noon");
  assert.equal((await net.client(0).readLog("chat", "lobby")).length, 1);

  await net.heal();
  for (const chat of [ann, bob, cat]) {
    await chat.untilShown("node-0: 有人在吗？");
    await chat.untilShown("node-1: lunch at noon");
  }
});
