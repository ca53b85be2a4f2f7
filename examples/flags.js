/**
 * A web server whose settings change while it runs, on all machines at once:
 *
 *     node flags.js 8080
 *     coterie kv put --namespace flags greeting "Good morning"
 *     coterie kv put --namespace flags closed true --json-value
 */
import { createServer } from "node:http";
import { connect } from "coterie";

let flags = new Map();

const server = createServer((_request, response) => {
  if (flags.get("closed") === true) response.writeHead(503).end("Closed for today\n");
  else response.end(`${flags.get("greeting") ?? "Hello"}\n`);
});
server.on("listening", () => console.log(`http://127.0.0.1:${server.address().port}`));

const node = await connect();
// After a reset, the old flags apply until the new snapshot is complete.
let latest = flags;
for await (const event of node.namespace("flags").follow()) {
  if (event.kind === "put") latest.set(event.key, event.value);
  if (event.kind === "delete") latest.delete(event.key);
  if (event.kind === "reset") latest = new Map();
  if (event.kind === "ready") flags = latest;
  if (event.kind === "ready" && !server.listening) server.listen(process.argv[2], "127.0.0.1");
}
