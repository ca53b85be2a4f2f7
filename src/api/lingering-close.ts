import type { IncomingMessage, ServerResponse } from "node:http";
import type { Clock } from "../core/ports.ts";
import { apiLimits } from "./limits.ts";

/**
 * Lets the client read a response that ends before its request does, such as the refusal of a large upload. Node closes such a
 * connection at once; the client's next write then fails, and it never sees the response. So the rest of the request is read
 * and discarded for up to `apiLimits.lingerMs`, and until then only the server's direction is closed (RFC 9112, section 9.6).
 */
export function enableLingeringClose(
  request: IncomingMessage,
  response: ServerResponse,
  clock: Clock,
): void {
  // before Node's own listener, which closes the connection
  response.prependOnceListener("finish", () => {
    if (!request.complete) discardRest(request, clock);
  });
}

function discardRest(request: IncomingMessage, clock: Clock): void {
  const { socket } = request;
  socket.destroySoon = () => void socket.end();
  const cancel = clock.after(apiLimits.lingerMs, () => socket.destroy());
  request.once("close", () => {
    cancel();
    Reflect.deleteProperty(socket, "destroySoon");
    if (socket.writableEnded) socket.destroySoon();
  });
  // a reader that stopped without closing its iterator would hold the stream
  request.unpipe().removeAllListeners("data").removeAllListeners("readable").resume();
}
