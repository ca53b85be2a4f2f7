/** A Maelstrom program for every workload: `node program.ts [FLAW]`. Node n0 has all state, and the others forward to it. */
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

type Body = Record<string, number | undefined>;

const flaw = process.argv[2];
const registers = new Map();
const elements: unknown[] = [];
let self: unknown;
let sum = 0;
let lastId = 0;

const send = (message: object) => console.log(JSON.stringify(message));

const handlers: Record<string, (body: Body) => object | undefined> = {
  init: ({ node_id }) => void (self = node_id),
  echo: ({ echo }) => ({ echo: flaw === "wrong" ? "something else" : echo }),
  generate: () => ({ id: flaw === "wrong" ? ++lastId : randomUUID() }),
  add: ({ element, delta }) => void (delta === undefined ? elements.push(element) : (sum += delta)),
  write: ({ key, value }) => void registers.set(key, value),
  cas: ({ key, from, to }) =>
    registers.get(key) === from
      ? void registers.set(key, to)
      : { type: "error", code: registers.has(key) ? 22 : 20 },
  read({ key }) {
    if (key === undefined) return { value: process.argv.includes("set") ? elements : sum };
    return registers.has(key) ? { value: registers.get(key) } : { type: "error", code: 20 };
  },
};

createInterface({ input: process.stdin }).on("line", (line) => {
  const message = JSON.parse(line);
  const { type, msg_id } = message.body;
  const isLocal = self === "n0" || flaw === "wrong" || ["init", "echo", "generate"].includes(type);
  // The request keeps its sender, as in Maelstrom's own Raft, so n0 answers this node's client.
  if (!isLocal) return send({ ...message, dest: "n0" });
  const answer = handlers[type]!(message.body);
  const body = { type: `${type}_ok`, in_reply_to: msg_id, ...answer };
  return send({ src: self, dest: message.src, body });
});
