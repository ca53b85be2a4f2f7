/** HTTP requests of the client over the daemon's socket, and what can go wrong with them as coded errors. */
import {
  type Agent,
  type ClientRequest,
  type IncomingMessage,
  request as httpRequest,
} from "node:http";
import { CoterieError } from "../../core/errors.ts";
import { lostWriteError, mayWrite } from "./lost-write.ts";
import { abortError, type HttpRequest, type HttpResponse, refusalOf } from "./request.ts";
import { endpointOf, refusedConnectionHint } from "../../host/platform/network/control-pipe.ts";
import { isBrokenPipe } from "../../host/platform/os.ts";

export type Connection = {
  readonly socketPath: string;
  /** False opens a connection for this request alone. */
  readonly agent: Agent | false;
  readonly signal: AbortSignal;
  /** Called with a warning of the daemon that came with an answer. */
  readonly onWarning?: ((text: string) => void) | undefined;
  /** Called when the daemon has accepted a request that may write. */
  readonly onWrite?: (() => void) | undefined;
};

export type OpenRequest = {
  readonly request: ClientRequest;
  readonly response: Promise<IncomingMessage>;
};

export const answerBytesMax = 64 * 1024 * 1024;
/** The daemon waits ten minutes, so each abandoned client would otherwise hold a connection for that long. */
export const idleConnectionMs = 5_000;

export function answerTooLarge(): CoterieError {
  return new CoterieError("TOO_LARGE", "the response is too large");
}

/** Sends the head; the caller ends the request. The response rejects unless its status is one of success. */
export function openRequest(connection: Connection, sent: HttpRequest): OpenRequest {
  const { agent, signal } = connection;
  const socketPath = endpointOf(connection.socketPath);
  const headers = { host: "localhost", ...sent.headers };
  const { method, target: path } = sent;
  // without a server name, the agent compiles a pattern for IPv6 addresses to find one: 7 ms of a command
  const options = { socketPath, agent, signal, method, path, headers, servername: "" };
  const request = httpRequest(options);
  // Node would not announce the body of a DELETE, so the daemon would delete instead of refusing it.
  if (method === "DELETE") request.useChunkedEncodingByDefault = true;
  const answered = new Promise<IncomingMessage>((resolve, reject) => {
    request.once("response", (response) => {
      // Ahead of Node, which would begin a shutdown: closing a pipe during that can crash Wine.
      if (!request.shouldKeepAlive) response.prependOnceListener("end", () => request.destroy());
      resolve(response);
    });
    request.on("error", reject);
  });
  return { request, response: succeeded(answered, connection, sent) };
}

async function succeeded(
  answered: Promise<IncomingMessage>,
  connection: Connection,
  sent: HttpRequest,
): Promise<IncomingMessage> {
  const response = await answered.catch((error: unknown) => {
    throw brokenOff(error, connection, sent);
  });
  const warning = response.headers["coterie-warning"];
  if (typeof warning === "string") connection.onWarning?.(warning);
  const status = response.statusCode ?? 0;
  if (status < 200 || status >= 300)
    throw refusalOf(status, (await collect(response, connection, sent)).toString());
  if (mayWrite(sent)) connection.onWrite?.();
  return response;
}

/** A request and the whole of its answer. */
export async function fetchResponse(
  connection: Connection,
  sent: HttpRequest,
): Promise<HttpResponse & { readonly bytes: Buffer }> {
  const { request, response } = openRequest(connection, sent);
  request.end(sent.body);
  try {
    const answer = await response;
    return { headers: answer.headers, bytes: await collect(answer, connection, sent) };
  } catch (error) {
    if (!wasClosedWhileIdle(request, sent, error)) throw error;
    return fetchResponse({ ...connection, agent: false }, sent);
  }
}

/**
 * A kept connection may be closed by the daemon in the moment it is used again. A write is repeated only if sending it failed, since the
 * daemon acts on no incomplete request.
 */
function wasClosedWhileIdle(request: ClientRequest, sent: HttpRequest, error: unknown): boolean {
  const cause = error instanceof CoterieError ? error.cause : undefined;
  const { code, syscall } = (cause ?? {}) as NodeJS.ErrnoException;
  const isClosed = request.reusedSocket && (code === "ECONNRESET" || isBrokenPipe(code));
  return isClosed && (!mayWrite(sent) || syscall === "write");
}

async function collect(
  response: IncomingMessage,
  connection: Connection,
  sent: HttpRequest,
): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let length = 0;
  for await (const piece of chunksOf(response, connection, sent)) {
    length += piece.length;
    if (length > answerBytesMax) throw answerTooLarge();
    pieces.push(piece);
  }
  return Buffer.concat(pieces, length);
}

/** The body as it arrives. Leaving the loop closes the connection. */
export async function* chunksOf(
  response: IncomingMessage,
  connection: Connection,
  sent: HttpRequest,
): AsyncGenerator<Uint8Array, void> {
  try {
    for await (const chunk of response) yield chunk as Uint8Array;
  } catch (error) {
    throw brokenOff(error, connection, sent);
  }
}

/** Why there was no answer, or not the whole of it. */
function brokenOff(
  cause: unknown,
  { socketPath, signal }: Connection,
  sent: HttpRequest,
): CoterieError {
  if (signal.aborted) return abortError(signal.reason);
  return connectionError(cause, socketPath, mayWrite(sent));
}

/** `isWrite` says that a request which may change something was under way. */
export function connectionError(
  cause: unknown,
  socketPath: string,
  isWrite: boolean,
): CoterieError {
  if (cause instanceof CoterieError) return cause;
  const { code, message, syscall } = cause as NodeJS.ErrnoException;
  switch (code) {
    case "ENOENT":
    case "ENOTDIR":
    case "ECONNREFUSED":
      return new CoterieError("NOT_RUNNING", `no daemon answers at ${socketPath}`, {
        hint: "start one with: coterie up",
        cause,
      });
    case "EACCES":
    case "EPERM":
      return new CoterieError("REFUSED", `not allowed to open ${socketPath}`, {
        hint: refusedConnectionHint,
        cause,
      });
    case "EAGAIN":
      return new CoterieError("OVERLOADED", "the daemon is not accepting more connections", {
        cause,
      });
    default:
      if (isWrite && syscall !== "connect") return lostWriteError(cause);
      return new CoterieError("UNREACHABLE", `lost the connection to the daemon: ${message}`, {
        hint: "find out why with: coterie doctor",
        cause,
      });
  }
}
