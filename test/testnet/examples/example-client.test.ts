import { spawn, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { checkHistory } from "../../../testnet/judge/checkers/check.ts";
import { until } from "../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const client = join(import.meta.dirname, "../../../examples/partition-tests/client.py");

/** A store that resets the connection of every third request, after it has taken effect. */
async function startStore(): Promise<number> {
  const values = new Map<string | undefined, string>();
  let requests = 0;
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    if (request.method === "PUT") values.set(request.url, await text(request));
    if (++requests % 3 === 0) request.socket.resetAndDestroy();
    else response.end(values.get(request.url) ?? "null");
  };
  const server = createServer((request, response) => void answer(request, response));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test("the example of a client tells refused requests from those that may have taken effect", async ({
  skip,
}) => {
  skip(spawnSync("python3", ["--version"]).status !== 0, "Python is not installed");
  const history = join(temporaryFolder(), "history.jsonl");
  const peers = `127.0.0.1:${await startStore()},127.0.0.1:1`; // nothing listens on port 1
  for (const index of ["0", "1"]) {
    const child = spawn("python3", [client], {
      env: {
        PATH: process.env["PATH"],
        COTERIE_INDEX: index,
        COTERIE_PEERS: peers,
        COTERIE_HISTORY: history,
      },
      stdio: ["ignore", "ignore", "inherit"],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
  }
  const written = (): string => {
    const said = existsSync(history) ? readFileSync(history, "utf8") : "";
    return said.slice(0, said.lastIndexOf("\n") + 1);
  };
  for (const type of ["ok", "fail", "info"]) {
    const event = `"type": "${type}", "f": "write"`;
    await until(`a write ended with ${type}`, () => written().includes(event));
  }
  await until("a read showed a write without an answer", () => {
    const wrong = written().replaceAll('"info"', '"fail"');
    return checkHistory(wrong, "register").problems.length > 0;
  });
  expect(checkHistory(written(), "register").problems).toEqual([]);
});
