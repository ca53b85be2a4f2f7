/** What a user keeps in a namespace, with a model of each item that knows only what was acknowledged. */
import { isDeepStrictEqual } from "node:util";
import type { NodeClient } from "../../src/client/node-client.ts";

type Kind<Value> = {
  readonly empty: Value;
  read(node: NodeClient, ns: string, key: string): Promise<Value>;
  /** `step` is a number that no other change has. */
  change(node: NodeClient, ns: string, key: string, step: number): Promise<unknown>;
  after(value: Value, step: number): Value;
};

const register: Kind<unknown> = {
  empty: null,
  read: async (node, ns, key) => (await node.get(ns, key)) ?? null,
  change: (node, ns, key, step) => node.put(ns, key, step),
  after: (_, step) => step,
};

const counter: Kind<number> = {
  empty: 0,
  read: async (node, ns, key) => (await node.getCounter(ns, key)) ?? 0,
  change: (node, ns, key, step) => node.addToCounter(ns, key, step),
  after: (sum, step) => sum + step,
};

const record: Kind<object> = {
  empty: {},
  read: async (node, ns, key) => ({ ...(await node.getRecord(ns, key)) }),
  change: (node, ns, key, step) => node.updateRecord(ns, key, { [`field ${step}`]: step }),
  after: (fields, step) => ({ ...fields, [`field ${step}`]: step }),
};

const log: Kind<unknown[]> = {
  empty: [],
  read: async (node, ns, key) => (await node.readLog(ns, key)).map(({ value }) => value),
  change: (node, ns, key, step) => node.appendToLog(ns, key, step),
  after: (items, step) => [...items, step],
};

/** Each change removes the one element, or adds it. A removal replaces only the additions that it finds. */
const set: Kind<string[]> = {
  empty: [],
  read: (node, ns, key) => Array.fromAsync(node.listElements(ns, key)),
  change: (node, ns, key, step) =>
    step > firstRemoval ? node.removeFromSet(ns, key, "x") : node.addToSet(ns, key, "x"),
  after: (_, step) => (step > firstRemoval ? [] : ["x"]),
};

/** Keys with a common prefix. Each change adds some in one batch, and the read lists them. */
const directory: Kind<string[]> = {
  empty: [],
  read: (node, ns, key) =>
    Array.fromAsync(node.list(ns, { prefix: key }), (item) => item.key.slice(key.length)),
  change: (node, ns, key, step) =>
    node.write(ns, { put: Object.fromEntries(namesOf(step).map((name) => [key + name, step])) }),
  after: (names, step) => [...names, ...namesOf(step)].toSorted(),
};

const namesOf = (step: number): string[] => Array.from({ length: 12 }, (_, at) => `/${step}/${at}`);

/** The steps before the damage are smaller. */
export const firstRemoval = 1_000;

export class Item {
  /** Begins the key, and occurs in no other. */
  readonly label: string;
  readonly #kind: Kind<unknown>;
  readonly #ns: string;
  /** Long, so that few rows make a tree with inner pages. */
  readonly #key: string;
  /** More than one after a change that failed, which may have happened. */
  #possible: unknown[];

  constructor(kind: Kind<unknown>, ns: string, label: string) {
    this.label = label;
    this.#kind = kind;
    this.#ns = ns;
    this.#key = label.padEnd(300, "-");
    this.#possible = [kind.empty];
  }

  async change(node: NodeClient, step: number): Promise<void> {
    const changed = this.#possible.map((value) => this.#kind.after(value, step));
    this.#possible.push(...changed);
    await this.#kind.change(node, this.#ns, this.#key, step);
    this.#possible = changed;
  }

  /** Says what is wrong with the item on a node that is in sync, if anything. */
  async faultOn(node: NodeClient): Promise<string | undefined> {
    const found = await this.#kind.read(node, this.#ns, this.#key);
    if (this.#possible.some((value) => isDeepStrictEqual(value, found))) return undefined;
    const [shown, expected] = [found, this.#possible[0]].map((value) => JSON.stringify(value));
    return `${this.label} is ${shown!.slice(0, 80)} instead of ${expected!.slice(0, 80)}`;
  }
}

export function itemsIn(ns: string): Item[] {
  const some = (count: number, name: string, kind: Kind<unknown>): Item[] =>
    Array.from({ length: count }, (_, index) => new Item(kind, ns, `${name} ${index}.`));
  return [
    ...some(5, "register", register),
    ...some(8, "counter", counter),
    ...some(4, "record", record),
    ...some(4, "set", set),
    ...some(2, "log", log),
    ...some(3, "directory", directory),
  ];
}
