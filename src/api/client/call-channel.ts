/**
 * The client's end of a call channel (see `call-frames.ts`). Calls share a connection, and those of one turn share a write.
 *
 * 1. A call has one deadline, however often and by whichever way it is sent.
 * 2. A write is sent again only if the daemon cannot have started it. A read is also repeated once after a lost connection.
 * 3. Only the deadlines of unfinished calls keep the process alive.
 */
import { request as httpRequest } from "node:http";
import type { Socket } from "node:net";
import { endpointOf } from "../../host/platform/network/control-pipe.ts";
import { isBrokenPipe } from "../../host/platform/os.ts";
import type { RouteName } from "../route.ts";
import {
  type AnswerHead,
  callBytesMax,
  type CallHead,
  callHeadBytesMax,
  callsPath,
  callsProtocol,
  encodeFrame,
  type Frame,
  frameIdMax,
  FrameReader,
  setFrameId,
  writeFrames,
} from "./call-frames.ts";
import { CallQueue, kindOf, type QueuedCall } from "./call-queue.ts";
import { answerBytesMax, answerTooLarge, connectionError, idleConnectionMs } from "./http.ts";
import { mayWrite } from "./lost-write.ts";
import {
  abortError,
  type HttpRequest,
  onDeadline,
  parseJsonResponse,
  type RawInput,
  refusalOf,
  toWholeRequest,
} from "./request.ts";

/** Resolves with the body of the answer. */
export type SendByHttp = (sent: HttpRequest, signal: AbortSignal) => Promise<Buffer>;

type Call = QueuedCall & {
  readonly sent: HttpRequest;
  readonly frame: Buffer;
  readonly resolve: (answer: Buffer) => void;
  readonly reject: (error: unknown) => void;
  /** Tells the daemon that the caller has given up; absent while the call waits here. */
  cancel?: ((reason: unknown) => void) | undefined;
  isAbandoned?: boolean;
  wasLost?: boolean;
};

/** One connection, with its unanswered calls by id. */
type Link = {
  readonly socket: Socket;
  readonly path: string;
  readonly open: Map<number, Call>;
  lastId: number;
};

export class CallChannel {
  readonly #currentPath: () => string;
  readonly #sendByHttp: SendByHttp;
  readonly #queue = new CallQueue<Call>();
  /** Where new calls go. An earlier link may still be finishing its calls. */
  #link: Link | "opening" | undefined;
  /** A daemon without channels is asked again after this time, since it may have been upgraded. */
  #httpUntilMs = 0;
  #made = 0;
  #isFlushDue = false;

  constructor(currentPath: () => string, sendByHttp: SendByHttp) {
    this.#currentPath = currentPath;
    this.#sendByHttp = sendByHttp;
  }

  async request(name: RouteName, input: RawInput): Promise<unknown> {
    const sent = toWholeRequest(name, input);
    if (input.signal?.aborted) throw abortError(input.signal.reason);
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
    const frame = frameOf(sent);
    const number = this.#made++;
    const call: Call = { kind: kindOf(name), number, sent, frame: frame!, resolve, reject };
    const endDeadline = onDeadline(input, (reason) => {
      call.isAbandoned = true;
      if (!this.#queue.withdraw(call)) call.cancel?.(reason);
      reject(abortError(reason));
    });
    if (frame === undefined) this.#divert(call);
    else {
      this.#queue.add(call);
      this.#flushSoon();
    }
    try {
      return parseJsonResponse((await promise).toString(), JSON.parse);
    } finally {
      endDeadline();
    }
  }

  #divert(call: Call): void {
    const abort = new AbortController();
    call.cancel = (reason) => abort.abort(reason);
    this.#sendByHttp(call.sent, abort.signal).then(call.resolve, call.reject);
  }

  #flushSoon(): void {
    if (this.#isFlushDue || this.#queue.waiting === 0) return;
    this.#isFlushDue = true;
    process.nextTick(() => {
      this.#isFlushDue = false;
      if (typeof this.#link === "object") this.#flush(this.#link);
      else if (this.#link === undefined && this.#queue.waiting > 0) this.#open();
    });
  }

  #flush(link: Link): void {
    const { socket, lastId: lastSentId } = link;
    const frames: Buffer[] = [];
    for (let call; link.lastId < frameIdMax && (call = this.#queue.take());) {
      const id = ++link.lastId;
      link.open.set(id, call);
      call.cancel = () => this.#cancel(link, id);
      setFrameId(call.frame, id);
      frames.push(call.frame);
    }
    const wasWritable = socket.writable;
    writeFrames(socket, frames);
    // Only a write that fails at once is known to have sent nothing.
    const error: NodeJS.ErrnoException | null = socket.errored;
    if (!wasWritable || isBrokenPipe(error?.code)) this.#retire(link, lastSentId);
    else if (link.lastId === frameIdMax && link.open.size === 0) this.#retire(link, frameIdMax);
  }

  #cancel({ socket, open }: Link, id: number): void {
    // A write that a frozen daemon does not take would keep the process alive.
    const isStuck = socket.writableLength > 0 && open.values().every((call) => call.isAbandoned);
    if (isStuck) socket.destroy();
    else socket.write(encodeFrame(id, ""));
  }

  #open(): void {
    const giveUp = (handle: (call: Call) => void): void => {
      this.#link = undefined;
      for (const call of this.#queue.clear()) handle(call);
    };
    if (performance.now() < this.#httpUntilMs) return giveUp((call) => this.#divert(call));
    this.#link = "opening";
    try {
      const path = this.#currentPath();
      const headers = { host: "localhost", connection: "upgrade", upgrade: callsProtocol };
      const target = { socketPath: endpointOf(path), path: callsPath, servername: "" };
      httpRequest({ ...target, headers, agent: false })
        .on("socket", (socket) => socket.unref())
        .on("upgrade", (_response, socket, rest) => this.#use(socket, path, rest))
        .on("error", (cause) => giveUp((call) => call.reject(connectionError(cause, path, false))))
        .on("response", (response) => {
          response.destroy();
          if (response.statusCode === 404) this.#httpUntilMs = performance.now() + idleConnectionMs;
          giveUp((call) => this.#divert(call));
        })
        .end();
    } catch (error) {
      giveUp((call) => call.reject(error));
    }
  }

  #use(socket: Socket, path: string, rest: Buffer): void {
    const link: Link = { socket, path, open: new Map(), lastId: 0 };
    this.#link = link;
    const reader = new FrameReader({
      onFrame: (frame) => this.#receive(link, frame),
      onBegun: (id, bytes) => {
        if (bytes <= answerBytesMax) return;
        reader.skip();
        this.#finish(link, id)?.reject(answerTooLarge());
      },
    });
    socket
      .on("data", (chunk: Buffer) => reader.push(chunk))
      .on("error", (error) => this.#lose(link, error))
      .on("end", () => socket.destroy())
      .on("close", () => this.#lose(link, new Error("the daemon closed it")))
      .setTimeout(idleConnectionMs)
      .on("timeout", () => link.open.size === 0 && this.#retire(link, link.lastId));
    reader.push(rest);
    this.#flushSoon();
  }

  #receive(link: Link, { id, head, body }: Frame): void {
    const kind = head as AnswerHead;
    if (kind === "last") return this.#retire(link, id);
    const call = this.#finish(link, id);
    if (call === undefined || call.isAbandoned) return;
    if (kind === "") call.resolve(body);
    else if (kind === "http") this.#divert(call);
    else call.reject(refusalOf(500, body.toString()));
  }

  #finish(link: Link, id: number): Call | undefined {
    const call = link.open.get(id);
    if (call === undefined) return undefined;
    link.open.delete(id);
    call.cancel = undefined;
    this.#queue.release(call);
    if (link !== this.#link && link.open.size === 0) link.socket.destroy();
    this.#flushSoon();
    return call;
  }

  /** Sends no more calls over the link, and requeues those after `lastStartedId`. */
  #retire(link: Link, lastStartedId: number): void {
    if (this.#link === link) this.#link = undefined;
    this.#takeBack(link, (id) => id > lastStartedId);
    if (link.open.size === 0) link.socket.destroy();
  }

  #lose(link: Link, cause: Error): void {
    if (this.#link === link) this.#link = undefined;
    for (const [id, call] of link.open) {
      const isWrite = mayWrite(call.sent);
      if (isWrite || call.wasLost)
        this.#finish(link, id)?.reject(connectionError(cause, link.path, isWrite));
      call.wasLost = true;
    }
    this.#takeBack(link, () => true);
  }

  #takeBack(link: Link, isRepeatable: (id: number) => boolean): void {
    const calls = [...link.open.keys()].filter(isRepeatable).map((id) => this.#finish(link, id)!);
    this.#queue.putBack(calls.filter((call) => !call.isAbandoned));
    this.#flushSoon();
  }
}

/** Undefined for a request that only HTTP can carry or refuse. The frame has a copy of the body. */
function frameOf({ method, target, headers, body = "" }: HttpRequest): Buffer | undefined {
  if (typeof body !== "string" && !(body instanceof Uint8Array)) return undefined;
  if (body.length > callBytesMax) return undefined;
  const { "content-type": type = null, accept = null } = headers;
  const head = JSON.stringify([method, target, type, accept] satisfies CallHead);
  const frame = encodeFrame(0, head, body);
  return head.length > callHeadBytesMax || frame.length > callBytesMax ? undefined : frame;
}
