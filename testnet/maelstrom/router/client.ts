/** A client of one node. Like Maelstrom's, it has one request open at a time. */
import { clientName } from "../journal.ts";
import {
  type Action,
  type Ask,
  type Body,
  ErrorReply,
  MalformedReply,
  type Request,
} from "../workloads/workload.ts";
import { createMessage, type Message, shown } from "./message.ts";
import type { Endpoint, Network } from "./network.ts";

/** The errors that say that a request had no effect; all others leave that open. */
const definiteErrors: readonly unknown[] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/** The last event of an operation. */
export type Outcome = {
  readonly type: "ok" | "fail" | "info";
  readonly value?: unknown;
  readonly error?: { readonly kind: "timeout" | "error" | "malformed"; readonly text: string };
};

class NoAnswer extends Error {}

let lastClient = 0;

export class Client implements Endpoint {
  readonly name: string;
  readonly node: string;
  readonly #id = `c${++lastClient}`;
  readonly #network: Network;
  #lastRequest = 0;
  #onReply: ((reply: Body) => void) | undefined;

  constructor(network: Network, node: string, process: string) {
    this.name = clientName(process);
    this.node = node;
    this.#network = network;
    network.endpoints.set(this.#id, this);
  }

  /** A reply to an earlier request is ignored. */
  receive({ body }: Message): void {
    if (body["in_reply_to"] === this.#lastRequest) this.#onReply?.(body);
  }

  /** Resolves with undefined after the timeout. */
  request(request: Request, timeoutMs: number): Promise<Body | undefined> {
    const body = { ...request, msg_id: ++this.#lastRequest };
    this.#network.send(this.name, createMessage(this.#id, this.node, body));
    return this.nextReply(timeoutMs);
  }

  /** Waits for the reply to the last request. */
  nextReply(timeoutMs: number): Promise<Body | undefined> {
    const { promise, resolve } = Promise.withResolvers<Body | undefined>();
    const timer = setTimeout(resolve, timeoutMs, undefined);
    this.#onReply = resolve;
    return promise.finally(() => clearTimeout(timer));
  }

  /** As in Maelstrom, a malformed reply leaves the outcome unknown, and the test continues. */
  async perform(action: Action, timeoutMs: number): Promise<Outcome> {
    let asked = "";
    let reply: Body | undefined;
    const ask: Ask = async (request) => {
      asked = request.type;
      reply = await this.request(request, timeoutMs);
      if (reply === undefined) throw new NoAnswer();
      if (reply["type"] === "error") throw new ErrorReply(reply["code"]);
      if (reply["type"] !== `${asked}_ok`)
        throw new MalformedReply(`the type must be ${asked}_ok or error`);
      return reply;
    };
    try {
      return { type: "ok", value: await action.perform(ask) };
    } catch (error) {
      if (error instanceof NoAnswer) {
        const text = `${this.node} did not answer ${asked} within ${timeoutMs / 1_000} s`;
        return { type: "info", error: { kind: "timeout", text } };
      }
      const text = `${this.node} answered ${asked} with ${shown(JSON.stringify(reply ?? null))}`;
      if (error instanceof MalformedReply)
        return {
          type: "info",
          error: { kind: "malformed", text: `${text}, but ${error.message}` },
        };
      if (!(error instanceof ErrorReply)) throw error;
      return {
        type: definiteErrors.includes(error.code) ? "fail" : "info",
        error: { kind: "error", text },
      };
    }
  }
}
