/** Opens a stream of the API over a WebSocket, which does not count towards the six connections that a browser has for a host. */

/** The socket's second subprotocol is the token. Its first message is the status as text, and the others are the body. */
export const streamProtocol = "coterie.stream.1";

/** A page cannot slow the daemon down, so a reader that is this far behind loses the connection. */
const unreadBytesMax = 128 * 1024 * 1024;

/** Resolves with undefined if no socket can be opened. The caller then uses HTTP. */
export function fetchOverSocket(
  url: string,
  token: string,
  signal: AbortSignal,
): Promise<Response | undefined> {
  return new Promise<Response | undefined>((resolve) => {
    signal.throwIfAborted();
    const socket = new WebSocket(url.replace(/^http/, "ws"), [streamProtocol, token]);
    socket.binaryType = "arraybuffer";
    let body: ReadableStreamDefaultController<Uint8Array> | undefined;
    const end = (isWhole: boolean): void => {
      signal.removeEventListener("abort", cut);
      if (isWhole) body?.close();
      else body?.error(new TypeError("the WebSocket was closed"));
      body = undefined;
      socket.close();
      resolve(undefined);
    };
    const cut = (): void => end(false);
    const stream = new ReadableStream<Uint8Array>(
      {
        start: (controller) => void (body = controller),
        cancel: cut,
      },
      new ByteLengthQueuingStrategy({ highWaterMark: unreadBytesMax }),
    );
    signal.addEventListener("abort", cut);
    socket.addEventListener("close", ({ wasClean }) => end(wasClean));
    socket.addEventListener("message", ({ data }: { readonly data: string | ArrayBuffer }) => {
      if (typeof data === "string") resolve(new Response(stream, { status: Number(data) }));
      else if ((body?.desiredSize ?? 0) > 0) body?.enqueue(new Uint8Array(data));
      else cut();
    });
  }).catch(() => undefined); // A content security policy may forbid sockets.
}
