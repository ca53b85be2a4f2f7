/** Loaded into daemons through `NODE_OPTIONS`, it makes them acknowledge or drop some requests without carrying them out. */
import { appendFileSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { type IncomingMessage, Server, type ServerResponse } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";

const bug = process.env["PLANTED_BUG"];
let hasResumed = false;
if (bug === "lost after a pause") process.on("SIGCONT", () => (hasResumed = true));

/** With the bug `lost TYPE,TYPE`, these writes are dropped, and noted in the file `PLANTED_LOG`. */
const lostTypes = bug?.split(" ")[1]?.split(",") ?? [];
const writesByType: Readonly<Record<string, RegExp>> = {
  register: /^PUT \/v1\/kv\/.*unique/,
  multi: /^PUT \/v1\/multi\//,
  record: /^PATCH \/v1\/record\//,
  counter: /^POST \/v1\/counter\/.*plain/,
  set: /^POST \/v1\/set\//,
  log: /^POST \/v1\/log\/.*plain/,
  doc: /^POST \/v1\/doc\/.*plain\/edit/,
};

function noteLoss(name: string, value: string): void {
  const log = process.env["PLANTED_LOG"];
  if (log !== undefined) appendFileSync(log, `${JSON.stringify({ name, value })}\n`);
}

let hasLostFile = false;

/** The test writes files itself, so the daemon deletes one, when it is first asked about a folder that has any. */
function loseFile(request: IncomingMessage): void {
  if (hasLostFile || !request.url?.startsWith("/v1/folders/")) return;
  const folder = join(`${process.env["COTERIE_DATA_DIR"]}.workload`, "files");
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const path = paths.find((each) => /^\d.*\.(md|bin)$/.test(each));
  if (path === undefined) return;
  hasLostFile = true;
  noteLoss(path, readFileSync(join(folder, path), "utf8"));
  rmSync(join(folder, path));
}

function isDropped({ method, url = "" }: IncomingMessage): boolean {
  if (lostTypes.some((type) => writesByType[type]?.test(`${method} ${url}`))) return true;
  // These updates remove a word from a document.
  if (bug === "resurrected") return url.startsWith("/v1/doc/") && url.includes("/update");
  return (bug === "lost" || hasResumed) && method === "PUT" && url.includes("unique");
}

const emit = Reflect.get(Server.prototype, "emit") as (...args: unknown[]) => boolean;
Server.prototype.emit = function (this: Server, ...args: unknown[]): boolean {
  const [event, request, response] = args as [string, IncomingMessage, ServerResponse];
  if (event === "request" && bug === "no status" && request.url === "/v1/status") {
    response.destroy();
    return true;
  }
  if (event === "request" && lostTypes.includes("file")) loseFile(request);
  if (event !== "request" || !isDropped(request)) return emit.apply(this, args);
  void text(request).then((body) => {
    noteLoss(decodeURIComponent(request.url!), body);
    return response.writeHead(200, { "content-type": "application/json" }).end("{}");
  });
  return true;
};
