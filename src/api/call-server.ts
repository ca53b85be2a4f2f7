/** The daemon's end of a call channel (see `client/call-frames.ts`). */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { answerCall, type WholeCall } from "./answer-call.ts";
import {
  type AnswerHead,
  callBytesMax,
  type CallHead,
  callHeadBytesMax,
  callsPath,
  callsProtocol,
  encodeFrame,
  type Frame,
  FrameReader,
  writeFrames,
} from "./client/call-frames.ts";
import { apiLimits } from "./limits.ts";
import {
  clientDisconnected,
  reportRefusal,
  requestTimeout,
  type ServerContext,
} from "./request.ts";

/** Any other request stays an ordinary one, and gets an ordinary answer or refusal. */
export function opensChannel(shared: ServerContext, request: IncomingMessage): boolean {
  const { method, url, headers } = request;
  if (method !== "GET" || url !== callsPath || headers.upgrade !== callsProtocol) return false;
  try {
    shared.checkHeaders(headers);
  } catch {
    return false;
  }
  return !shared.stopping.aborted;
}

export class CallServer {
  readonly #shared: ServerContext;
  readonly #socket: Socket;
  readonly #onIdle: () => void;
  readonly #reader = new FrameReader({
    onBegun: (id, bytes) => this.#awaitRest(id, bytes),
    onFrame: (frame) => this.#receive(frame),
  });
  readonly #open = new Map<number, AbortController>();
  readonly #closed = Promise.withResolvers<void>();
  #answers: Buffer[] = [];
  #lastId = 0;
  #isEnding = false;
  /** Frees the memory and the timer of a frame that is still arriving. */
  #endArrival: (() => void) | undefined;
  #cancelCutOff: (() => void) | undefined;

  /** `rest` is what followed the request. `onIdle` is called whenever all calls have been answered. */
  constructor(shared: ServerContext, socket: Socket, rest: Buffer, onIdle: () => void) {
    this.#shared = shared;
    this.#socket = socket;
    this.#onIdle = onIdle;
    socket
      .on("error", () => undefined) // "close" follows.
      .on("end", () => socket.destroy())
      .on("close", () => this.#onClose())
      .on("drain", () => this.#onDrain())
      .on("data", (chunk: Buffer) => this.#reader.push(chunk))
      .write(
        `HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: ${callsProtocol}\r\n\r\n`,
      );
    this.#reader.push(rest);
    this.#flush();
  }

  /** Tells the client which calls were started, so that it can send the others again. Resolves once the connection has closed. */
  end(): Promise<void> {
    if (!this.#isEnding) {
      this.#isEnding = true;
      this.#answers.push(encodeFrame(this.#lastId, "last" satisfies AnswerHead));
      this.#flush();
    }
    return this.#closed.promise;
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #awaitRest(id: number, bytes: number): void {
    if (bytes > callBytesMax) return this.#breakOff();
    const memory = this.#shared.reserveBodyMemory();
    const refuse = (error: unknown): void => {
      this.#endArrival?.();
      this.#reader.skip();
      this.#refuse(id, toCoterieError(error));
    };
    const { requestMsMax } = limits;
    const cancel = this.#shared.clock.after(requestMsMax, () =>
      refuse(requestTimeout(requestMsMax)),
    );
    this.#endArrival = () => {
      this.#endArrival = undefined;
      memory[Symbol.dispose]();
      cancel();
    };
    try {
      memory.take(bytes);
    } catch (error) {
      refuse(error);
    }
  }

  #receive({ id, head, body }: Frame): void {
    this.#endArrival?.();
    if (head === "") return this.#open.get(id)?.abort(clientDisconnected());
    if (this.#isEnding || this.#socket.destroyed) return;
    const call = id > this.#lastId ? parseCall(head, body) : undefined;
    if (call === undefined) return this.#breakOff();
    this.#lastId = id;
    if (this.#open.size < apiLimits.openCallsMax) this.#run(id, call);
    else this.#refuse(id, new CoterieError("OVERLOADED", "too many calls are open at once"));
  }

  #run(id: number, call: WholeCall): void {
    const abort = new AbortController();
    this.#open.set(id, abort);
    answerCall(this.#shared, call, abort)
      .then((body) => this.#answer(id, body === undefined ? "http" : "", body))
      .catch((error: unknown) => this.#answerError(id, toCoterieError(error)));
  }

  #refuse(id: number, error: CoterieError): void {
    reportRefusal(this.#shared, error, callsPath);
    this.#answerError(id, error);
  }

  #answerError(id: number, error: CoterieError): void {
    this.#answer(id, "error", JSON.stringify({ error: error.toBody() }));
  }

  #answer(id: number, head: AnswerHead, body?: string | Uint8Array): void {
    this.#open.delete(id);
    if (this.#answers.push(encodeFrame(id, head, body)) === 1)
      process.nextTick(() => this.#flush());
  }

  #flush(): void {
    const { clock, metrics } = this.#shared;
    const socket = this.#socket;
    writeFrames(socket, this.#answers);
    this.#answers = [];
    if (socket.destroyed) return;
    if (!socket.writableNeedDrain || socket.writableLength === 0) return this.#checkIdle();
    // A client that does not read its answers gets no new ones.
    socket.pause();
    this.#cancelCutOff ??= clock.after(limits.requestMsMax, () => {
      metrics.count("control.cut_off");
      socket.destroy();
    });
  }

  #onDrain(): void {
    this.#cancelCutOff?.();
    this.#cancelCutOff = undefined;
    this.#socket.resume();
    this.#checkIdle();
  }

  #checkIdle(): void {
    if (this.#open.size > 0 || this.#answers.length > 0) return;
    // The client closes first if it can, since a write to a closed socket would cost it the answers that it has not read.
    if (this.#isEnding) this.#shared.clock.after(apiLimits.channelLingerMs, () => this.destroy());
    else if (this.#reader.isBetweenFrames && this.#socket.writableLength === 0) this.#onIdle();
  }

  /** No client of ours breaks the protocol, and no later frame could be trusted. */
  #breakOff(): void {
    this.#shared.metrics.count("control.bad_http");
    this.destroy();
  }

  #onClose(): void {
    this.#endArrival?.();
    this.#cancelCutOff?.();
    for (const abort of this.#open.values()) abort.abort(clientDisconnected());
    this.#closed.resolve();
  }
}

function parseCall(head: string, bytes: Buffer): WholeCall | undefined {
  if (head.length > callHeadBytesMax) return undefined;
  try {
    const [method, target, type, accept] = JSON.parse(head) as CallHead;
    if ([method, target, type ?? "", accept ?? ""].some((part) => typeof part !== "string"))
      return undefined;
    const headers: Record<string, string> = {};
    if (type) headers["content-type"] = type;
    if (accept) headers["accept"] = accept;
    return { method, target, headers, bytes };
  } catch {
    return undefined;
  }
}
