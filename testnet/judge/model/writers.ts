/**
 * Random writes of every data type, all to a few shared keys, recorded in a history. The history also learns what
 * each node has read, so that the final state can be checked without trusting any timestamp.
 */
import * as Y from "yjs";
import { type CallOptions, valueBody } from "../../../src/api/client/client.ts";
import type { Client } from "../../../src/client/client.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { splitWords, subjectOf } from "./check-history.ts";
import type { History, OpOptions, RecordedOp } from "./history.ts";
import type { DataType } from "./snapshot.ts";

/** Share of the writes to registers and multi-value registers that read the key first. */
const readShare = 0.3;
const sharedKeys = 12;
const elements = 5;
const groupCount = 4;
const groupKeys = 4;

export type WritersOptions = {
  readonly history: History;
  readonly namespace: string;
  /** All keys begin with it; it ends with a slash. */
  readonly prefix: string;
  readonly random: () => number;
  /** Only registers, each under a key of its own, so that every write remains as an entry. */
  readonly plain?: boolean;
};

/** One write, by the node with this index. */
type Turn = { readonly node: number; readonly client: Client; readonly options: CallOptions };
type RandomWrite = {
  /** Absent for writes that are only made when any type will do. */
  readonly type?: DataType;
  readonly weight: number;
  readonly run: (turn: Turn) => Promise<void>;
};

export class Writers {
  readonly #options: WritersOptions;
  readonly #writes: readonly RandomWrite[];
  /** Nodes with a counter, a log and a document that only they delete, and only once. */
  readonly #owners: number[] = [];
  readonly #deleted = new Set<string>();

  constructor(options: WritersOptions) {
    this.#options = options;
    const unique: RandomWrite = {
      type: "register",
      weight: 20,
      run: (turn) => this.#put(turn, this.#key("unique", options.history.nextId(turn.node))),
    };
    this.#writes = options.plain
      ? [unique]
      : [
          unique,
          { type: "register", weight: 20, run: (turn) => this.#put(turn, this.#sharedKey()) },
          { type: "register", weight: 8, run: (turn) => this.#delete(turn, this.#sharedKey()) },
          { type: "register", weight: 4, run: (turn) => this.#putGroup(turn) },
          { type: "multi", weight: 12, run: (turn) => this.#changeMultiValue(turn, false) },
          { type: "multi", weight: 4, run: (turn) => this.#changeMultiValue(turn, true) },
          { type: "set", weight: 10, run: (turn) => this.#changeSet(turn, false) },
          { type: "set", weight: 6, run: (turn) => this.#changeSet(turn, true) },
          { type: "record", weight: 6, run: (turn) => this.#setField(turn) },
          { type: "counter", weight: 10, run: (turn) => this.#count(turn, this.#sharedName()) },
          { type: "log", weight: 10, run: (turn) => this.#append(turn, this.#sharedName()) },
          { type: "doc", weight: 6, run: (turn) => this.#insertWord(turn, this.#sharedName()) },
          { type: "doc", weight: 3, run: (turn) => this.#removeWord(turn, this.#sharedName()) },
          { weight: 1, run: (turn) => this.#deleteOwn(turn) },
        ];
  }

  /** Keys of registers that are only ever written together. */
  get groups(): string[][] {
    return Array.from({ length: groupCount }, (_, group) => this.#group(group));
  }

  /**
   * Writes to all keys that are deleted later, since a deletion that finds nothing is none. Rejects when a node does
   * not take a write.
   */
  async prepare(nodes: readonly LiveNode[]): Promise<void> {
    for (const { node, client } of nodes) {
      const turn = { node: node.index, client, options: {} };
      const name = ownName(node.index);
      await this.#count(turn, name);
      await this.#append(turn, name);
      await this.#insertWord(turn, name);
    }
    this.#owners.push(...nodes.map(({ node }) => node.index));
    for (const live of nodes) {
      for (let times = 0; times < 6; times++) await this.write(live);
    }
  }

  /** A random write, of `type` if given. Rejects when it was not acknowledged; it may still have happened. */
  async write(
    { node, client }: LiveNode,
    options: CallOptions = {},
    type?: DataType,
  ): Promise<void> {
    const writes = this.#writes.filter((one) => type === undefined || one.type === type);
    let at = this.#options.random() * writes.reduce((sum, { weight }) => sum + weight, 0);
    const chosen = writes.find(({ weight }) => (at -= weight) < 0) ?? writes[0];
    await chosen?.run({ node: node.index, client, options });
  }

  async #record(
    { node }: Turn,
    subject: string,
    options: OpOptions,
    write: (op: RecordedOp) => Promise<unknown>,
  ): Promise<void> {
    const { history } = this.#options;
    const op = history.begin(node, subject, options);
    await this.#settle([op], write(op));
  }

  async #settle(ops: readonly RecordedOp[], answer: Promise<unknown>): Promise<void> {
    try {
      await answer;
    } catch (error) {
      for (const op of ops) op.error = error;
      throw error;
    }
    for (const op of ops) this.#options.history.ack(op);
  }

  async #put(turn: Turn, key: string): Promise<void> {
    const { namespace: ns, random } = this.#options;
    const { client, options } = turn;
    const subject = subjectOf("register", key);
    if (random() < readShare) {
      await this.#learn(turn, subject, async () => {
        const { value } = await client.request("GET /v1/kv/{ns}/{key}", { ns, key, ...options });
        return [String(value)];
      });
    }
    await this.#record(turn, subject, {}, ({ id }) =>
      client.request("PUT /v1/kv/{ns}/{key}", { ns, key, ...textBody(id), ...options }),
    );
  }

  /** The node knows from now on what it shows. */
  async #learn({ node }: Turn, subject: string, read: () => Promise<string[]>): Promise<void> {
    const { history } = this.#options;
    const ids = await read().catch(() => []); // nothing is there, or there is no answer
    for (const id of ids) {
      const op = history.on(subject).find((one) => one.id === id);
      if (op !== undefined) history.saw(node, op);
    }
  }

  async #delete(turn: Turn, key: string): Promise<void> {
    const { namespace: ns } = this.#options;
    await this.#record(turn, subjectOf("register", key), { deletes: true }, () =>
      turn.client.request("DELETE /v1/kv/{ns}/{key}", { ns, key, ...turn.options }),
    );
  }

  async #putGroup({ node, client, options }: Turn): Promise<void> {
    const { namespace: ns, history } = this.#options;
    const id = history.nextId(node);
    const keys = this.#group(this.#below(groupCount));
    const ops = keys.map((key) => history.begin(node, subjectOf("register", key), { id }));
    const answer = client.request("POST /v1/kv/{ns}", {
      ns,
      json: { ops: keys.map((key) => ({ key, value: id })) },
      query: { atomic: true },
      ...options,
    });
    await this.#settle(ops, answer);
  }

  async #changeMultiValue(turn: Turn, deletes: boolean): Promise<void> {
    const { namespace: ns, random } = this.#options;
    const { client, options } = turn;
    const target = { ns, key: this.#sharedKey(), ...options };
    const subject = subjectOf("multi", target.key);
    if (random() < readShare) {
      await this.#learn(turn, subject, async () => {
        const { values } = await client.request("GET /v1/multi/{ns}/{key}", target);
        return values.map(({ value }) => String(value));
      });
    }
    await this.#record(turn, subject, { deletes }, ({ id }) =>
      deletes
        ? client.request("DELETE /v1/multi/{ns}/{key}", target)
        : client.request("PUT /v1/multi/{ns}/{key}", { ...target, ...textBody(id) }),
    );
  }

  async #changeSet(turn: Turn, deletes: boolean): Promise<void> {
    const { namespace: ns } = this.#options;
    const key = this.#key("shared", this.#below(2));
    const element = `e${this.#below(elements)}`;
    const json = deletes ? { remove: [element] } : { add: [element] };
    await this.#record(turn, subjectOf("set", key, element), { deletes }, () =>
      turn.client.request("POST /v1/set/{ns}/{key}", { ns, key, json, ...turn.options }),
    );
  }

  async #setField(turn: Turn): Promise<void> {
    const { namespace: ns } = this.#options;
    const key = this.#key("shared", this.#below(2));
    const field = `f${this.#below(elements)}`;
    await this.#record(turn, subjectOf("record", key, field), {}, ({ id }) =>
      turn.client.request("PATCH /v1/record/{ns}/{key}", {
        ns,
        key,
        json: { set: { [field]: id } },
        ...turn.options,
      }),
    );
  }

  async #count(turn: Turn, name: string): Promise<void> {
    const { namespace: ns } = this.#options;
    const key = this.#key(name);
    const by = this.#below(9) + (name === "mixed" ? -4 : 1);
    const json = { by: String(by) };
    await this.#record(turn, subjectOf("counter", key), { by }, () =>
      turn.client.request("POST /v1/counter/{ns}/{key}", { ns, key, json, ...turn.options }),
    );
  }

  async #append(turn: Turn, name: string): Promise<void> {
    const target = { ns: this.#options.namespace, key: this.#key(name), ...turn.options };
    await this.#record(turn, subjectOf("log", target.key), {}, ({ id }) =>
      turn.client.request("POST /v1/log/{ns}/{key}", { ...target, ...textBody(id) }),
    );
  }

  /** At the start of the text, where it splits no other word. */
  async #insertWord(turn: Turn, name: string): Promise<void> {
    const target = { ns: this.#options.namespace, key: this.#key(name), ...turn.options };
    await this.#record(turn, subjectOf("doc", target.key), {}, ({ id }) =>
      turn.client.request("POST /v1/doc/{ns}/{key}/edit", {
        ...target,
        json: { edits: [[0, 0, `${id} `]] },
      }),
    );
  }

  /** Removes exactly the letters of one word, whatever else happens to the text meanwhile; inserts one if there is none. */
  async #removeWord(turn: Turn, name: string): Promise<void> {
    const { namespace: ns, history } = this.#options;
    const { client, options } = turn;
    const key = this.#key(name);
    const subject = subjectOf("doc", key);
    const replica = await fetchDocument(client, { ns, key, ...options });
    const words = splitWords(replica?.text ?? "");
    const word = words[this.#below(words.length)];
    const removes = history.on(subject).find(({ id }) => id === word);
    if (replica === undefined || word === undefined || removes === undefined) {
      return this.#insertWord(turn, name);
    }
    const body = replica.without(word);
    await this.#record(turn, subject, { removes }, () =>
      client.request("POST /v1/doc/{ns}/{key}/update", {
        ns,
        key,
        type: "application/octet-stream",
        body,
        ...options,
      }),
    );
  }

  async #deleteOwn(turn: Turn): Promise<void> {
    const { node, client, options } = turn;
    const key = this.#key(ownName(node));
    const routes = [
      ["counter", "DELETE /v1/counter/{ns}/{key}"],
      ["log", "DELETE /v1/log/{ns}/{key}"],
      ["doc", "DELETE /v1/doc/{ns}/{key}"],
    ] as const;
    const [type, route] = routes[this.#below(routes.length)]!;
    const subject = subjectOf(type, key);
    if (!this.#owners.includes(node) || this.#deleted.has(subject)) return;
    this.#deleted.add(subject);
    await this.#record(turn, subject, { deletes: true }, () =>
      client.request(route, { ns: this.#options.namespace, key, ...options }),
    );
  }

  #key(...parts: readonly (string | number)[]): string {
    return `${this.#options.prefix}${parts.join("/")}`;
  }

  #sharedKey(): string {
    return this.#key("hot", this.#below(sharedKeys));
  }

  /** Of a counter, log or document that all nodes write to; some are deleted by their owner. */
  #sharedName(): string {
    const owner = this.#owners[this.#below(this.#owners.length)];
    if (owner !== undefined && this.#options.random() < 0.4) return ownName(owner);
    return this.#options.random() < 0.5 ? "plain" : "mixed";
  }

  #group(group: number): string[] {
    return Array.from({ length: groupKeys }, (_, at) => this.#key("atomic", group, at));
  }

  /** A whole number from 0 to one less than `max`. */
  #below(max: number): number {
    return Math.floor(this.#options.random() * max);
  }
}

function ownName(node: number): string {
  return `own-${node}`;
}

function textBody(text: string): { type: string; body: Uint8Array } {
  return valueBody({ kind: "text", bytes: Buffer.from(text) });
}

/** The document as a Yjs program holds it; undefined when there is none or no answer. */
async function fetchDocument(
  client: Client,
  target: { readonly ns: string; readonly key: string } & CallOptions,
): Promise<{ readonly text: string; without(word: string): Uint8Array } | undefined> {
  const state = await client.request("GET /v1/doc/{ns}/{key}/state", target).catch(() => undefined);
  if (state === undefined) return undefined;
  const doc = new Y.Doc();
  Y.applyUpdate(doc, Uint8Array.fromBase64(state.updateBase64));
  const text = doc.getText("text");
  return {
    text: text.toJSON(),
    without: (word) => {
      const before = Y.encodeStateVector(doc);
      text.delete(` ${text.toJSON()}`.indexOf(` ${word} `), word.length + 1);
      return Y.encodeStateAsUpdate(doc, before);
    },
  };
}
