/** The one HTTP client for Coterie and its peers, so that neither pays for a library. */
import { Agent, type IncomingMessage, request, type RequestOptions } from "node:http";

/** It drops an idle connection before the server does, which could happen just as a request goes out. */
const agent = new Agent({ keepAlive: true, timeout: 3_000 });

export function open(target: RequestOptions, route: string, body = ""): Promise<IncomingMessage> {
  const [method, path] = route.split(" ");
  const headers = target.headers ?? { "content-type": "application/json" };
  return new Promise((resolve, reject) => {
    const sent = request({ ...target, agent, method, path, headers }, resolve);
    if (target.timeout !== undefined)
      sent.on("timeout", () => sent.destroy(new Error("no answer")));
    sent.on("error", reject).end(body);
  });
}

/** Returns the body. Throws unless the status is 200. */
export async function call(target: RequestOptions, route: string, body?: string): Promise<string> {
  const response = await open(target, route, body);
  let text = "";
  await new Promise((resolve, reject) => {
    response
      .on("data", (chunk: Buffer) => (text += chunk.toString()))
      .on("end", resolve)
      .on("error", reject);
  });
  if (response.statusCode !== 200) throw new Error(`${route}: ${response.statusCode} ${text}`);
  return text;
}

export const value = "v".repeat(64);

export const putTo = (socketPath: string, key: string, ns = "default"): Promise<unknown> =>
  call({ socketPath, headers: { "content-type": "text/plain" } }, `PUT /v1/kv/${ns}/${key}`, value);

/** Resolves when a watch has reported so many keys in all. */
export type Seen = (count: number) => Promise<void>;

const seenWithinMs = 120_000;

export function countKeys(watch: NodeJS.ReadableStream): Seen {
  const field = '"key":';
  let [count, tail] = [0, ""];
  let check: (() => void) | undefined;
  watch.on("error", () => undefined); // its server is killed at the end; before that, `Seen` times out
  watch.on("data", (chunk: Buffer) => {
    const text = tail + chunk.toString("latin1");
    count += text.split(field).length - 1;
    tail = text.slice(1 - field.length);
    check?.();
  });
  return (wanted) =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`a watcher saw ${count} of ${wanted} keys`)),
        seenWithinMs,
      );
      check = () => {
        if (count < wanted) return;
        clearTimeout(timer);
        resolve();
      };
      check();
    });
}
