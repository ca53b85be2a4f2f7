/** Proxies one HTTP request or WebSocket between a local client and the provider that accepted it. */
import { once } from "node:events";
import {
  request as ask,
  type ClientRequest,
  type IncomingMessage,
  type OutgoingMessage,
  type ServerResponse,
  STATUS_CODES,
} from "node:http";
import type { Duplex } from "node:stream";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { ProviderAttempt } from "../connector.ts";
import { serviceLimits } from "../limits.ts";
import { IdleTimer } from "../pipe.ts";
import {
  errorPage,
  type ForwardedInfo,
  GatewayError,
  requestHeaders,
  responseHeaders,
} from "./rules.ts";

export type ProxyRequestDeps = {
  readonly clock: Clock;
  readonly lease: ProviderAttempt;
  /** How long the provider may take to begin its response, from the end of the request. */
  readonly answerMs: number;
};

/** Rejects with a `GatewayError` before the response has begun. Afterwards, an error closes the client's connection. */
export async function proxyRequest(
  request: IncomingMessage,
  response: ServerResponse,
  upstream: ClientRequest,
  { clock, lease, answerMs, from }: ProxyRequestDeps & { readonly from: ForwardedInfo },
): Promise<void> {
  const idle = new IdleTimer(clock, serviceLimits.gatewayIdleMs, () => upstream.destroy());
  const leave = (): void => void upstream.destroy();
  response.once("close", leave);
  try {
    const parts = { clock, lease, answerMs };
    const answer = await sendRequest({ request, response, upstream, idle }, parts);
    const { statusCode = 502, statusMessage = "", rawHeaders } = answer;
    response.sendDate = false;
    response.writeHead(statusCode, statusMessage, responseHeaders(rawHeaders, from));
    flushHead(response); // the first server-sent event may come much later
    await forwardResponse(answer, response, idle);
  } finally {
    idle.stop();
    response.off("close", leave);
    lease.end();
  }
}

type ProxiedRequest = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly upstream: ClientRequest;
  readonly idle: IdleTimer;
};

/** Sends the request and waits for the head of the response. */
function sendRequest(
  { request, response, upstream, idle }: ProxiedRequest,
  { clock, lease, answerMs }: ProxyRequestDeps,
): Promise<IncomingMessage> {
  const beganMs = clock.monotonicMs();
  return new Promise((resolve, reject) => {
    let isSettled = false;
    let cancelLate: (() => void) | undefined;
    const settle = (run: () => void): void => {
      isSettled = true;
      cancelLate?.();
      run();
    };
    const lost = (error: Error): void => {
      settle(() => {
        // otherwise the client closed the connection, or the provider one that was kept open
        if (!response.destroyed && !upstream.reusedSocket) lease.failed();
        reject(
          error instanceof GatewayError
            ? error
            : new GatewayError(
                "PROVIDER_FAILED",
                "the provider closed the connection before it answered",
              ),
        );
      });
    };
    upstream.on("error", lost);
    upstream.once("close", () => lost(new Error("closed")));
    upstream.once("response", (answer) => {
      settle(() => {
        lease.answered(clock.monotonicMs() - beganMs);
        resolve(answer);
      });
    });
    request.on("data", () => idle.touch());
    request.once("error", () => upstream.destroy());
    const sent = (): void => {
      if (isSettled) return; // the response began before the request ended
      cancelLate = clock.after(answerMs, () => {
        upstream.destroy(new GatewayError("TIMEOUT", "the provider did not answer in time"));
      });
    };
    upstream.once("finish", sent);
    upstream.once("continue", () => response.writeContinue());
    // the body may come late, or only after `100 Continue`
    const { expect, "transfer-encoding": encoding } = request.headers;
    if (expect !== undefined || encoding !== undefined) flushHead(upstream);
    request.pipe(upstream);
  });
}

/** Sends the head before there is a body. `flushHeaders` would encode it as UTF-8, and so change what is UTF-8 already. */
function flushHead(message: OutgoingMessage): void {
  message.write("", "latin1");
}

async function forwardResponse(
  answer: IncomingMessage,
  response: ServerResponse,
  idle: IdleTimer,
): Promise<void> {
  answer.on("data", () => idle.touch());
  answer.once("error", () => response.destroy()); // includes an incomplete response
  answer.pipe(response);
  if (!response.destroyed) await once(response, "close").catch(() => undefined);
}

export function validateUpgrade({ method, httpVersion, headers }: IncomingMessage): void {
  const isWebSocket = headers.upgrade?.toLowerCase() === "websocket";
  const hasBody = headers["transfer-encoding"] !== undefined || Number(headers["content-length"]);
  if (method === "GET" && httpVersion === "1.1" && isWebSocket && !hasBody) return;
  throw new GatewayError("BAD_UPGRADE", "only WebSocket upgrades are supported");
}

/** Resolves when the WebSocket is closed. Rejects with a `GatewayError` before the response has begun. */
export async function proxyWebSocket(
  request: IncomingMessage,
  client: Duplex,
  provider: Duplex,
  {
    from,
    clock,
    answerMs,
  }: { readonly from: ForwardedInfo; readonly clock: Clock; readonly answerMs: number },
): Promise<void> {
  const { answer, head } = await handshake(request, client, provider, { from, clock, answerMs });
  if (answer.statusCode !== 101) {
    client.write(responseHead(answer, ["Connection", "close"]), "latin1");
    answer.pipe(client);
    await untilClosed(client, provider, clock);
    return;
  }
  const upgrade = ["Connection", "Upgrade", "Upgrade", "websocket"];
  client.write(responseHead(answer, upgrade), "latin1");
  if (head.length > 0) client.write(head);
  provider.pipe(client);
  client.pipe(provider);
  await untilClosed(client, provider, clock);
}

type Handshake = { readonly answer: IncomingMessage; readonly head: Buffer };

function handshake(
  request: IncomingMessage,
  client: Duplex,
  provider: Duplex,
  {
    from,
    clock,
    answerMs,
  }: { readonly from: ForwardedInfo; readonly clock: Clock; readonly answerMs: number },
): Promise<Handshake> {
  return new Promise((resolve, reject) => {
    const asked = ask({
      method: "GET",
      path: request.url,
      headers: [
        ...requestHeaders(request.rawHeaders, from),
        "Connection",
        "Upgrade",
        "Upgrade",
        "websocket",
      ],
      createConnection: () => provider,
      maxHeaderSize: serviceLimits.gatewayHeaderBytesMax,
    });
    const cancel = clock.after(answerMs, () => {
      asked.destroy(new GatewayError("TIMEOUT", "the provider did not answer in time"));
    });
    const fail = (error: Error): void => {
      cancel();
      const closed = new GatewayError("PROVIDER_FAILED", "the provider closed the connection");
      reject(error instanceof GatewayError ? error : closed);
    };
    asked.on("error", fail);
    asked.once("upgrade", (answer, _socket, head) => {
      cancel();
      resolve({ answer, head });
    });
    asked.once("response", (answer) => {
      cancel();
      resolve({ answer, head: Buffer.alloc(0) });
    });
    client.once("close", () => asked.destroy());
    asked.end();
  });
}

/** Waits until both are closed. When one closes, so does the other. */
function untilClosed(client: Duplex, provider: Duplex, clock: Clock): Promise<void> {
  const both = [client, provider];
  const idle = new IdleTimer(clock, serviceLimits.tunnelIdleMs, () => {
    for (const one of both) one.destroy();
  });
  const closed = both.map((one, index) => {
    one.on("data", () => idle.touch());
    one.on("error", () => one.destroy());
    return new Promise<void>((resolve) => {
      const close = (): void => {
        both[1 - index]?.end();
        resolve();
      };
      if (one.closed) close();
      else one.once("close", close);
    });
  });
  return Promise.all(closed).then(() => idle.stop());
}

function responseHead(
  { statusCode = 502, statusMessage, rawHeaders }: IncomingMessage,
  more: string[],
) {
  const flat = [...responseHeaders(rawHeaders), ...more];
  const lines = [`HTTP/1.1 ${statusCode} ${statusMessage ?? STATUS_CODES[statusCode] ?? ""}`];
  for (let at = 0; at < flat.length; at += 2) lines.push(`${flat[at]}: ${flat[at + 1]}`);
  return `${lines.join("\r\n")}\r\n\r\n`;
}

/** Answers an upgrade request with an error. */
export function refuseUpgrade(client: Duplex, error: GatewayError, accept?: string): void {
  const { status, headers, body } = errorPage(error, accept);
  const lines = Object.entries({ ...headers, connection: "close" }).map(([n, v]) => `${n}: ${v}`);
  const head = [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}`, ...lines].join("\r\n");
  client.on("error", (failure) => void toCoterieError(failure)); // it may be closed already
  client.end(`${head}\r\n\r\n${body}`);
}
