/** Calls `driver.ts` from a test. This side must use no timers, which the test may have faked. */
import { spawn, spawnSync } from "node:child_process";
import type { Socket } from "node:net";
import { CoterieError } from "../../../src/core/errors.ts";
import type { Operations, Reply, Request } from "./driver.ts";
import { isMessage, messageLine, readMessages } from "./messages.ts";

type Name = keyof Operations;
type Result<N extends Name> = Awaited<ReturnType<Operations[N]>>;
type Answer = Omit<Reply, "id">;

export class DriverClient {
  readonly #words: readonly string[];
  readonly #requests: Socket;
  readonly #replies: Socket;
  readonly #pending = new Map<number, (answer: Answer) => void>();
  #lastId = 0;
  /** The answer to all further calls, once the driver is closed or has died. */
  #refusal: Answer | undefined;

  constructor(launcher: string) {
    this.#words = [launcher, "testnet", "driver"];
    const child = spawn(process.execPath, this.#words, {
      detached: true, // Ctrl-C is for the test, which may still call `stop`
      stdio: ["pipe", "pipe", "inherit"],
    });
    child.unref();
    child.on("error", ({ message }) => this.#fail(message));
    this.#requests = (child.stdin as Socket).unref();
    this.#requests.on("error", () => undefined); // the end of the replies reports it
    this.#replies = child.stdout as Socket;
    readMessages(this.#replies, (reply) => this.#receive(reply as Reply)).then(
      () => this.#fail("it has exited; see its error output"),
      (error: Error) => this.#fail(error.message),
    );
  }

  /** The driver begins calls in the order in which they were made. */
  async call<N extends Name>(name: N, ...args: Parameters<Operations[N]>): Promise<Result<N>> {
    return unwrap(this.#refusal ?? (await this.#send(name, args))) as Result<N>;
  }

  /** Blocks until a short-lived second driver has answered. */
  callSync<N extends "check" | "crashes">(name: N, ...args: Parameters<Operations[N]>): Result<N> {
    const { stdout, stderr, error } = spawnSync(process.execPath, this.#words, {
      input: requestLine(0, name, args),
      encoding: "utf8",
      maxBuffer: Infinity,
    });
    if (error !== undefined) throw error;
    const line = stdout.split("\n").find(isMessage);
    return unwrap(line === undefined ? failure(stderr.trim()) : JSON.parse(line)) as Result<N>;
  }

  /** The driver exits when the calls under way are done. */
  close(): void {
    this.#refusal = { error: { code: "NOT_RUNNING", message: "the testnet has been stopped" } };
    this.#releaseIfIdle();
  }

  #send(name: Name, args: readonly unknown[]): Promise<Answer> {
    const id = ++this.#lastId;
    this.#requests.write(requestLine(id, name, args));
    this.#replies.ref();
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  #receive(reply: Reply): void {
    this.#pending.get(reply.id)?.(reply);
    this.#pending.delete(reply.id);
    this.#releaseIfIdle();
  }

  /** A testnet that was never stopped must not keep the test's process alive. */
  #releaseIfIdle(): void {
    if (this.#pending.size > 0) return;
    this.#replies.unref();
    if (this.#refusal !== undefined) this.#requests.destroy();
  }

  #fail(reason: string): void {
    this.#refusal ??= failure(reason);
    for (const id of this.#pending.keys()) this.#receive({ id, ...this.#refusal });
  }
}

function requestLine(id: number, name: Name, args: readonly unknown[]): string {
  return messageLine({ id, name, args, env: process.env, cwd: process.cwd() } satisfies Request);
}

function failure(reason: string): Answer {
  const message = `the process that drives the testnet failed: ${reason}`;
  return { error: { code: "INTERNAL", message } };
}

function unwrap({ result, error }: Answer): unknown {
  if (error === undefined) return result;
  throw new CoterieError(error.code, error.message, error);
}
