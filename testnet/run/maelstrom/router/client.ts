/** A client of one node. Like Maelstrom's, it has one request open at a time. */
import { clientName } from "../message-journal.ts";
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
import type { Schemas } from "./schemas.ts";

/** The last event of an operation. */
export type Outcome = {
  readonly type: "ok" | "fail" | "info";
  readonly value?: unknown;
  /** The code of an error reply. */
  readonly code?: unknown;
  readonly error?: { readonly kind: "timeout" | "error" | "malformed"; readonly text: string };
};

class NoAnswer extends Error {}

let lastClient = 0;

export class Client implements Endpoint {
  readonly name: string;
  readonly node: string;
  readonly #id = `c${++lastClient}`;
  readonly #network: Network;
  readonly #schemas: Schemas;
  #lastRequest = 0;
  #asked = "";
  #onReply: ((reply: Body) => void) | undefined;

  constructor(network: Network, schemas: Schemas, node: string, process: string) {
    this.name = clientName(process);
    this.node = node;
    this.#network = network;
    this.#schemas = schemas;
    network.endpoints.set(this.#id, this);
  }

  /** Only the first reply to the last request counts. */
  receive(message: Message, from: string): void {
    if (message.body["in_reply_to"] !== this.#lastRequest || this.#onReply === undefined) return;
    this.#schemas.checkReply(from, this.#asked, message);
    this.#onReply(message.body);
    this.#onReply = undefined;
  }

  /** Resolves with undefined after the timeout. */
  request(request: Request, timeoutMs: number): Promise<Body | undefined> {
    this.#asked = request.type;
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

  /** As in Maelstrom, a malformed reply leaves the outcome unknown. */
  async perform(action: Action, timeoutMs: number): Promise<Outcome> {
    let reply: Body | undefined;
    const ask: Ask = async (request) => {
      reply = await this.request(request, timeoutMs);
      if (reply === undefined) throw new NoAnswer();
      if (reply["type"] === "error") throw new ErrorReply(reply["code"]);
      if (reply["type"] !== `${request.type}_ok`)
        throw new MalformedReply(`the type must be ${request.type}_ok or error`);
      return reply;
    };
    try {
      return { type: "ok", value: await action.perform(ask) };
    } catch (error) {
      const asked = this.#asked;
      if (error instanceof NoAnswer) {
        const text = `${this.node} did not answer ${asked} within ${timeoutMs / 1_000} s`;
        return { type: "info", error: { kind: "timeout", text } };
      }
      const text = `${this.node} answered ${asked} with ${shown(JSON.stringify(reply ?? null))}`;
      if (error instanceof MalformedReply) {
        this.#schemas.refuse(
          `a reply to ${asked}`,
          error.message,
          this.node,
          JSON.stringify(reply ?? null),
        );
        return {
          type: "info",
          error: { kind: "malformed", text: `${text}, but ${error.message}` },
        };
      }
      if (!(error instanceof ErrorReply)) throw error;
      return {
        type: error.isDefinite ? "fail" : "info",
        code: error.code,
        error: { kind: "error", text },
      };
    }
  }
}
