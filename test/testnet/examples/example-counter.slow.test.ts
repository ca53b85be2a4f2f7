/** The guide presents `counter.py` as a program that passes, so no timing of requests and kills may break it. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { linkSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { firstLine } from "../../../testnet/lab/background-process.ts";
import { until } from "../../../harness/daemon-process.ts";
import { skipAllFor } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const example = join(import.meta.dirname, "../../../examples/partition-tests/counter.py");
const hasPython = spawnSync("python3", ["--version"]).status === 0;
const head = "HTTP/1.0 200 OK\r\n\r\n";

skipAllFor(hasPython ? undefined : "Python is not installed");

/** Starts node 0 of two. The test answers all of its polls, whichever node they are for. */
async function startCounter() {
  const polls: Socket[] = [];
  const peers = createServer((socket) => {
    socket.on("error", () => undefined); // the node is killed during a poll
    socket.once("data", () => polls.push(socket));
  });
  await once(peers.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void peers.close());
  const peer = `127.0.0.1:${(peers.address() as AddressInfo).port}`;
  const folder = temporaryFolder();
  const child = spawn("python3", [example], {
    env: {
      PATH: process.env["PATH"],
      COTERIE_INDEX: "0",
      COTERIE_ADDRESS: "127.0.0.1",
      COTERIE_PORT: "0",
      COTERIE_PEERS: `${peer},${peer}`,
      COTERIE_FOLDER: folder,
    },
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const stderr = text(child.stderr);
  onTestFailed(async () => console.error(await stderr));
  const port = (await firstLine(child))?.split(" ").at(-1);
  if (port === undefined) throw new Error("counter.py exited before it listened");
  const ask = async (method: "GET" | "POST") => {
    const response = await fetch(`http://127.0.0.1:${port}`, { method });
    return (await response.json()) as number[];
  };
  const nextPoll = async () => {
    await until("the node polls", () => polls.length > 0);
    return polls.shift()!;
  };
  return { ask, nextPoll, file: join(folder, "number") };
}

test("an increment during a poll is kept", async () => {
  const { ask, nextPoll } = await startCounter();
  const poll = await nextPoll();
  await ask("POST");
  poll.end(`${head}[0, 0]`);
  await nextPoll();
  expect(await ask("GET")).toEqual([1, 0]);
});

test.each([
  ["status line", "HTT"],
  ["body", head],
])("polling goes on after a response that is cut off in its %s", async (_part, response) => {
  const { ask, nextPoll } = await startCounter();
  (await nextPoll()).end(response);
  await until("the node knows the peer's number", async () => {
    (await nextPoll()).end(`${head}[0, 7]`);
    return (await ask("GET"))[1] === 7;
  });
  expect(await ask("GET")).toEqual([0, 7]);
});

test("the file is replaced, never truncated, so that a kill cannot leave it empty", async () => {
  const { ask, file } = await startCounter();
  await ask("POST");
  linkSync(file, `${file}.before`);
  await ask("POST");
  expect(readFileSync(`${file}.before`, "utf8")).toBe("1");
  expect(readFileSync(file, "utf8")).toBe("2");
});
