/** A program of the user on loopback, as on systems without network namespaces. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { symlinkSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Testnet as LibraryTestnet, testnet } from "../../../../testnet/index.ts";
import { isRunning } from "../../../../src/host/process/process-tree.ts";
import { codedError } from "../../../support/coded-error.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient, Testnet } from "../../../support/testnet.ts";
import { runMain } from "../../run-command.ts";
import { scriptOf } from "../../../../src/host/platform/shell.ts";
import { isWindows } from "../../../../src/host/platform/os.ts";

const program = `${scriptOf([process.execPath, join(import.meta.dirname, "echo-server.ts")])} {port}`;

const answerMs = 10_000;
const silentMs = 300;

/** A client on one node of the program on another. */
class Client {
  readonly socket: Socket;

  constructor(net: LibraryTestnet, from: number, to: number) {
    const [host = "", port] = net.peers(from)[to]!.split(":");
    this.socket = connect({ host, port: Number(port), noDelay: true });
    this.socket.on("error", () => undefined);
    onTestFinished(() => void this.socket.destroy());
  }

  /** Resolves with the time until the answer. */
  ask(question: string, waitMs = answerMs): Promise<number | "silent" | "closed"> {
    const startedAt = performance.now();
    const { promise, resolve } = Promise.withResolvers<number | "silent" | "closed">();
    this.socket.once("data", () => resolve(performance.now() - startedAt));
    this.socket.once("close", () => resolve("closed"));
    setTimeout(() => resolve("silent"), waitMs).unref();
    this.socket.write(question);
    return promise;
  }
}

test("a program is cut off, slowed down, reset and killed on loopback", patient, async () => {
  await using net = await testnet({ nodes: 3, program, net: "loopback" });
  for (const to of [0, 1]) {
    await until("the program answers", async () => {
      return Number(await new Client(net, 2, to).ask("ready")) > 0;
    });
  }
  const [established, other] = [new Client(net, 0, 1), new Client(net, 2, 1)];
  expect(await established.ask("before")).toBeGreaterThan(0);

  await net.partition([0, 2], [1, 2]);
  const [hasty, lasting] = [new Client(net, 0, 1), new Client(net, 0, 1)];
  expect(await hasty.ask("given up", silentMs)).toBe("silent");
  hasty.socket.destroy();
  expect(await established.ask("late", silentMs)).toBe("silent");
  expect(await other.ask("bridge")).toBeGreaterThan(0);
  const answer = lasting.ask("lasting");
  await net.heal();
  expect(await answer).toBeGreaterThan(0);
  await until("the late bytes arrive", () => net.log(1).includes("late"));
  expect(net.log(1)).not.toContain("given up");

  await net.partition("0>1"); // nor can 1 connect with 0, whose answers are lost
  for (const [from, to] of [[0, 1] as const, [1, 0] as const]) {
    expect(await new Client(net, from, to).ask("one way", silentMs)).toBe("silent");
  }
  await net.heal();

  await net.link(0, 1, { latency: "60ms" });
  expect(await established.ask("slow")).toBeGreaterThanOrEqual(120);
  await expect.poll(() => other.ask("fast"), { timeout: 25_000 }).toBeLessThan(120);
  await net.link(0, 1, { reset: "100%" });
  await until("the connection is reset", () => established.socket.errored !== null);
  await net.kill(1);
  expect(await new Client(net, 0, 1).ask("nobody")).toBe("closed");
});

test("the process that connects programs ends with the command that starts it", async () => {
  const words = [launcher, "testnet", "forwarder", "-n", "2"];
  const child = spawn(process.execPath, words, { stdio: ["pipe", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child.stdout, "data");
  child.stdin.destroy();
  expect(await once(child, "exit")).toEqual([0, null]);
});

test("without namespaces, programs are on loopback, and one line says so", patient, async () => {
  const tools = temporaryFolder(); // without `unshare`
  if (!isWindows) symlinkSync("/bin/sh", join(tools, "sh"));
  const found = new Testnet(undefined, { PATH: tools });
  const { code, err } = await found.run("up", "-n", "2", "--no-daemon", "--program", program);
  expect({ code, err }).toMatchObject({
    code: 0,
    err: expect.stringMatching(/^network namespaces are not available: .*loopback\n/),
  });
  const { forwarder } = found.record;
  await found.json("down");
  expect(isRunning(forwarder!.process)).toBe(false);
});

test("a command that tells nodes apart by their addresses is refused on loopback", async () => {
  const words = ["up", "--dir", temporaryFolder(), "--net", "loopback", "--program"];
  for (const command of ["server {addresses}", "server {index} {address}:80"]) {
    const { hint } = await codedError(() => runMain([...words, command]), "USAGE");
    expect(hint).toContain("{port}");
  }
});
