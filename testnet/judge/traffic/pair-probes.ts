/**
 * Probes of traffic that needs a path between the two members. Each pair has its own private namespace and folder, to which no third
 * member has access, and a share wants no copy besides its owner's. So no third member can store and forward the data.
 */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { workloadDir } from "../../lab/record/testnet.ts";
import { type Direction, freshToken, retry } from "./probe.ts";

/** The service by which a node returns what it is sent, once it has been probed. */
export function echoServiceOf({ node }: LiveNode): string {
  return `echo-${node.index}`;
}

/** Sets up what a probe needs on its first use. */
export class PairProbes {
  readonly #setUps = new Map<string, Promise<unknown>>();
  /** A Unix socket is reachable from every network namespace, but needs a short path. */
  readonly #socketPath = join(mkdtempSync(join(tmpdir(), "coterie-echo-")), "socket");
  readonly #echo: Server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => socket.destroy()).pipe(socket);
  });

  async private(direction: Direction, deadline: AbortSignal): Promise<number> {
    const { from, to } = direction;
    const ns = `@private-${pairName(direction)}`;
    const { first, second } = inOrder(direction);
    await this.#setUp(`${first.node.name} cannot create ${ns}`, deadline, () =>
      first.client.request("POST /v1/namespaces/{ns}", { ns, json: accessOf(direction) }),
    );
    await this.#setUp(`${second.node.name} cannot join ${ns}`, deadline, () =>
      second.client.request("PUT /v1/namespaces/{ns}/copy", { ns, signal: deadline }),
    );
    const key = freshToken();
    const entry = { ns, key, type: "text/plain", body: key };
    await retry("the put failed", deadline, (signal) =>
      from.client.request("PUT /v1/kv/{ns}/{key}", { ...entry, signal }),
    );
    await retry("the put did not arrive", deadline, (signal) =>
      to.client.request("GET /v1/kv/{ns}/{key}", { ns, key, signal }),
    );
    return performance.now();
  }

  async folder(direction: Direction, deadline: AbortSignal): Promise<number> {
    const { from, to } = direction;
    const name = `folder-${pairName(direction)}`;
    const { first, second } = inOrder(direction);
    await this.#setUp(`${first.node.name} cannot add ${name}`, deadline, () => {
      const json = { path: directoryOf(first, name), ...accessOf(direction) };
      return first.client.request("POST /v1/folders/{name}", { name, json, signal: deadline });
    });
    await this.#setUp(`${second.node.name} cannot join ${name}`, deadline, () => {
      const json = { path: directoryOf(second, name), confirm: true };
      return second.client.request("PUT /v1/folders/{name}", { name, json, signal: deadline });
    });
    const token = freshToken();
    await writeFile(join(directoryOf(from, name), token), contentOf(token));
    await retry("the file did not arrive", deadline, async () => {
      requireContent(await readFile(join(directoryOf(to, name), token), "utf8"), token);
    });
    return performance.now();
  }

  async share({ from, to }: Direction, deadline: AbortSignal): Promise<number> {
    const name = freshToken();
    const share = { query: { name, copiesMin: 1 }, ...uploadOf(name), signal: deadline };
    await Array.fromAsync(from.client.stream("PUT /v1/shares", share));
    await retry("the share cannot be fetched", deadline, async (signal) => {
      const chunks = to.client.streamBytes("GET /v1/files/{what}", { what: name, signal });
      requireContent(await text(chunks), name);
    });
    const arrivedAtMs = performance.now();
    await from.client.request("DELETE /v1/shares/{name}", { name });
    return arrivedAtMs;
  }

  async service({ from, to }: Direction, deadline: AbortSignal): Promise<number> {
    const name = echoServiceOf(to);
    await this.#once("listen", () => once(this.#echo.listen(this.#socketPath), "listening"));
    await this.#setUp(`${to.node.name} cannot expose ${name}`, deadline, () => {
      const json = { unix: this.#socketPath, allow: ["all"] };
      return to.client.request("PUT /v1/services/{name}/exposure", { name, json });
    });
    await retry("the service does not echo", deadline, async (signal) => {
      const token = freshToken();
      const request = { name, ...uploadOf(token), signal };
      const events = from.client.stream("POST /v1/services/{name}/connections", request);
      const parts = await Array.fromAsync(events, ({ dataBase64 = "" }) => atob(dataBase64));
      requireContent(parts.join(""), token);
    });
    return performance.now();
  }

  close(): void {
    this.#echo.close();
    rmSync(dirname(this.#socketPath), { recursive: true, force: true });
  }

  #setUp(failure: string, deadline: AbortSignal, work: () => Promise<unknown>): Promise<unknown> {
    return retry(failure, deadline, () => this.#once(failure, work));
  }

  /** Runs the work unless it is running or has succeeded, since several probes depend on it. */
  #once(key: string, work: () => Promise<unknown>): Promise<unknown> {
    const result = this.#setUps.get(key) ?? work();
    if (!this.#setUps.has(key)) result.catch(() => this.#setUps.delete(key));
    this.#setUps.set(key, result);
    return result;
  }
}

function inOrder({ from, to }: Direction): { first: LiveNode; second: LiveNode } {
  return from.node.index < to.node.index
    ? { first: from, second: to }
    : { first: to, second: from };
}

function pairName(direction: Direction): string {
  const { first, second } = inOrder(direction);
  return `${first.node.index}-${second.node.index}`;
}

function accessOf({ from, to }: Direction): { write: string[] } {
  return { write: [from.node.peerId!, to.node.peerId!] };
}

function directoryOf({ node }: LiveNode, folder: string): string {
  const path = join(workloadDir(dirname(node.dataDir), node.index), folder);
  mkdirSync(path, { recursive: true });
  return path;
}

/** The content has about 8 KiB, so that it needs a transfer and cannot travel inside metadata. */
function contentOf(token: string): string {
  return token.repeat(200);
}

function uploadOf(token: string): { type: string; body: AsyncIterable<Uint8Array> } {
  return { type: "application/octet-stream", body: Readable.from([Buffer.from(contentOf(token))]) };
}

function requireContent(received: string, token: string): void {
  if (received !== contentOf(token)) throw new Error(`${received.length} other bytes arrived`);
}
