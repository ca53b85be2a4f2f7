/** The node's side of Maelstrom's protocol, for the programs in `solutions.ts`. */
import { createInterface } from "node:readline";

type Body = ReturnType<typeof JSON.parse>;
/** A handler returns the fields of its reply, if that has any. */
export type Handlers = Record<string, (body: Body) => unknown>;

export const node = { id: "", peers: [] as string[] };
const waiting = new Map<number, (reply: Body) => void>();
let lastId = 0;

export function send(dest: string, body: object): void {
  process.stdout.write(`${JSON.stringify({ src: node.id, dest, body })}\n`);
}

/** Resolves with the reply, even if that is an error. There is no timeout, so a lost message leaves it pending. */
export function call(dest: string, body: object): Promise<Body> {
  return new Promise((resolve) => {
    waiting.set(++lastId, resolve);
    send(dest, { ...body, msg_id: lastId });
  });
}

export function serve(handlers: Handlers): void {
  const answer = async (src: string, body: Body): Promise<void> => {
    const fields = (await (body.type === "init" ? init : handlers[body.type]!)(body)) as object;
    if (body.msg_id === undefined) return;
    send(src, { type: `${body.type}_ok`, ...fields, in_reply_to: body.msg_id });
  };
  createInterface({ input: process.stdin }).on("line", (line) => {
    const { src, body } = JSON.parse(line);
    waiting.get(body.in_reply_to)?.(body);
    if (!waiting.delete(body.in_reply_to)) void answer(src, body);
  });
}

function init({ node_id, node_ids }: Body): void {
  node.id = node_id;
  node.peers = node_ids.filter((id: string) => id !== node_id);
}
