// A broadcast that speaks Maelstrom's protocol: a JSON message on each line of stdin and stdout.
// It has a bug, which `node gossip.js --retry` fixes.
import { createInterface } from "node:readline";

const values = new Set();
let self;
let neighbours = [];

function send(dest, body) {
  console.log(JSON.stringify({ src: self, dest, body }));
}

function gossip(some) {
  for (const neighbour of neighbours) send(neighbour, { type: "gossip", values: some });
}

function learn(some) {
  const news = some.filter((value) => !values.has(value));
  for (const value of news) values.add(value);
  if (news.length > 0) gossip(news);
}

if (process.argv.includes("--retry")) setInterval(() => gossip([...values]), 1000);

createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, body } = JSON.parse(line);
  if (body.type === "gossip") return learn(body.values);
  if (body.type === "init") self = body.node_id;
  if (body.type === "topology") neighbours = body.topology[self];
  if (body.type === "broadcast") learn([body.message]);
  const answer = body.type === "read" ? { messages: [...values] } : {};
  return send(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, ...answer });
});
