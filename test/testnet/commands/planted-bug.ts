/** Loaded into daemons through `NODE_OPTIONS`, it makes them acknowledge some requests without carrying them out. */
import { type IncomingMessage, Server, type ServerResponse } from "node:http";

const bug = process.env["PLANTED_BUG"];
let hasResumed = false;
if (bug === "lost after a pause") process.on("SIGCONT", () => (hasResumed = true));

function isDropped({ method, url = "" }: IncomingMessage): boolean {
  // These updates remove a word from a document.
  if (bug === "resurrected") return url.startsWith("/v1/doc/") && url.includes("/update");
  return (bug === "lost" || hasResumed) && method === "PUT" && url.includes("unique");
}

const emit = Reflect.get(Server.prototype, "emit") as (...args: unknown[]) => boolean;
Server.prototype.emit = function (this: Server, ...args: unknown[]): boolean {
  const [event, request, response] = args as [string, IncomingMessage, ServerResponse];
  if (event !== "request" || !isDropped(request)) return emit.apply(this, args);
  request.resume();
  response.writeHead(200, { "content-type": "application/json" }).end("{}");
  return true;
};
