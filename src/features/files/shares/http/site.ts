/** Answers GET and HEAD requests for the paths of a share (RFC 9110). */
import type { IncomingMessage, ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import mime from "mime";
import { combineRanges, parse as parseRange, type Range } from "range-parser";
import { raceSignal } from "../../../../core/concurrency.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { escapeHtml } from "../../../../core/html.ts";
import { isLeaf } from "../../transfer/cid.ts";
import type { PartialDag } from "../partial-dag.ts";
import { type FileNode, readNode } from "../dag/unixfs.ts";
import { entriesOf, type Found, lookUp, type Tree } from "./lookup.ts";

type Site = Tree & { readonly dag: PartialDag; readonly sharedAt: number };

export type Exchange = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Aborts when the client has gone. */
  readonly signal: AbortSignal;
};

/** Resolves with false, and sends nothing, if there is no such path. If it rejects once the response has begun, cut the connection. */
export async function serveShare(site: Site, share: string, exchange: Exchange): Promise<boolean> {
  const { request, response, signal } = exchange;
  const [, target = "", query = ""] = /^([^?]*)(.*)$/s.exec(request.url ?? "")!;
  const path = namesIn(target);
  const root = await lookUp(site, [], signal);
  const isWhole = root?.node.kind === "file" && ["", share].includes(path.join("/"));
  const found = isWhole ? root : await lookUp(site, path, signal);
  if (found === undefined || found.node.kind === "symlink") return false;
  if (found.node.kind === "file") {
    if (target.endsWith("/") && !isWhole) return false;
    if (!answerPreconditions(site, found, exchange))
      await sendFile(site.dag, found.node, path.at(-1) ?? share, exchange);
  } else if (target.endsWith("/")) await sendDirectory(site, found, [share, ...path], exchange);
  else response.writeHead(302, { location: `./${target.split("/").at(-1)}/${query}` }).end();
  return true;
}

function namesIn(target: string): string[] {
  try {
    return target.split("/").filter(Boolean).map(decodeURIComponent);
  } catch {
    throw new CoterieError("BAD_REQUEST", "the path is not percent-encoded UTF-8; write % as %25");
  }
}

/**
 * Answers with 412 or 304 if a precondition says so. A name can get other content at any time, even
 * twice in a second, so caches always revalidate, and only an ETag proves that nothing has changed.
 */
function answerPreconditions(site: Site, { cid }: Found, { request, response }: Exchange): boolean {
  const etag = `"${cid.toString()}"`;
  const modified = new Date(site.sharedAt).toUTCString();
  response.setHeader("etag", etag).setHeader("last-modified", modified);
  response.setHeader("cache-control", "no-cache");
  const { "if-match": wanted, "if-none-match": known } = request.headers;
  const isStale =
    wanted === undefined
      ? Date.parse(modified) > Date.parse(request.headers["if-unmodified-since"] ?? "")
      : !wanted.split(",").some((tag) => ["*", etag].includes(tag.trim()));
  if (!isStale && known !== "*" && !known?.includes(etag)) return false;
  response.writeHead(isStale ? 412 : 304).end();
  return true;
}

async function sendFile(
  dag: PartialDag,
  file: FileNode,
  name: string,
  exchange: Exchange,
): Promise<void> {
  const { request, response, signal } = exchange;
  const { size } = file;
  const range = rangeOf(exchange, size);
  if (range === "unsatisfiable")
    return void response.writeHead(416, { "content-range": `bytes */${size}` }).end();
  const { start, end } = range ?? { start: 0, end: size - 1 };
  const length = end + 1 - start;
  const type = mime.getType(`/${name}`) ?? "application/octet-stream";
  const isDeclared = /^text\/(html|css)$/.test(type) && (await declaresEncoding(dag, file, signal));
  const begin = (): void => {
    if (response.headersSent) return;
    response.writeHead(range === undefined ? 200 : 206, {
      "accept-ranges": "bytes",
      "content-type": type.startsWith("text/") && !isDeclared ? `${type}; charset=utf-8` : type,
      "content-length": length,
      ...(range && { "content-range": `bytes ${start}-${end}/${size}` }),
    });
  };
  const chunks =
    request.method === "HEAD"
      ? []
      : dag.readFile(file, signal, { offset: start, length, frees: true });
  for await (const chunk of chunks) {
    begin(); // not before, so that a missing first block has a status of its own
    await raceSignal(new Promise((resolve) => response.write(chunk, resolve)), signal);
  }
  begin();
  response.end();
}

/** The code of `range-parser` for well-formed ranges that lie beyond the end. */
const onlyUnsatisfiable = 2;

/** Undefined for the whole file, which is also a valid answer to several ranges. */
function rangeOf(
  { request, response }: Exchange,
  size: number,
): Range | "unsatisfiable" | undefined {
  const etag = response.getHeader("etag");
  const { range = "", "if-range": condition = etag } = request.headers;
  if (request.method !== "GET" || !/^bytes=[\d\s,-]+$/i.test(range) || condition !== etag)
    return undefined;
  const { code, ranges } = parseRange(size, range);
  if (ranges.length === 0) return code === onlyUnsatisfiable ? "unsatisfiable" : undefined;
  const [first, ...others] = combineRanges(ranges);
  return others.length === 0 ? first : undefined;
}

/** Reports whether a page or style sheet names its encoding, which our header would override. */
async function declaresEncoding(dag: PartialDag, file: FileNode, signal: AbortSignal) {
  const head = await text(dag.readFile(file, signal, { length: Math.min(file.size, 1_024) }));
  return /<meta[^>]+charset\s*=|^@charset "/i.test(head);
}

/** `names` begin with that of the share. */
async function sendDirectory(
  site: Site,
  directory: Found,
  names: readonly string[],
  exchange: Exchange,
): Promise<void> {
  const { dag } = site;
  const { response, signal } = exchange;
  const index = await lookUp(site, [...names.slice(1), "index.html"], signal);
  if (index?.node.kind === "file") {
    if (!answerPreconditions(site, index, exchange))
      await sendFile(dag, index.node, "index.html", exchange);
    return;
  }
  if (answerPreconditions(site, directory, exchange)) return;
  const entries = await entriesOf(dag, directory.cid, signal);
  await dag.fetch(
    entries.map(({ cid }) => cid).filter((cid) => !isLeaf(cid)),
    signal,
  );
  const title = escapeHtml(`${names.join("/")}/`);
  const lines = [
    "<!doctype html>",
    `<meta charset="utf-8"><meta name="viewport" content="width=device-width">`,
    `<title>${title}</title><h1>${title}</h1><ul>`,
  ];
  if (names.length > 1) lines.push('<li><a href="../">../</a>');
  for (const { cid, name } of entries.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const slash = !isLeaf(cid) && "links" in (await readNode(dag.read, cid, signal)) ? "/" : "";
    lines.push(`<li><a href="${encodeURIComponent(name)}${slash}">${escapeHtml(name)}${slash}</a>`);
  }
  const page = `${lines.join("\n")}\n</ul>\n`;
  response
    .writeHead(200, {
      "content-type": "text/html; charset=utf-8",
      "content-length": Buffer.byteLength(page),
    })
    .end(page);
}
