/** The workload `lin-kv`: reads, writes and compare-and-swaps on a few keys at a time. */
import { refusalCodes } from "../../../judge/checkers/refusals.ts";
import {
  type Action,
  type Ask,
  ErrorReply,
  fieldOf,
  type Request,
  type ScriptOptions,
  type Scripts,
  type Seat,
} from "./workload.ts";

/** With several keys, a lost write is likely to be read before the next write hides the loss. */
const keysMin = 3;
/** The time to check a key grows exponentially with its concurrent writes. */
const clientsPerKey = 4;
/** This limit for each client keeps the final reads of a slow store short. */
const finalReadsMax = 16;

const chances = {
  /** Concurrent requests can only race on the same key. */
  sameKey: 0.5,
  /** A client that may write reads instead. */
  read: 0.3,
  /** A read goes to any key of the test, which finds data that was lost later. */
  earlierKey: 0.1,
  write: 0.4,
  /** Most values are new to their key, so that a read shows which write it saw. */
  repeatedValue: 0.1,
  casOfMissingKey: 0.1,
  casOfEarlierValue: 0.25,
};

type Register = {
  readonly key: number;
  /** Values count from 0, which careless programs mistake for no value. */
  nextValue: number;
  /** How many changes may have taken effect. */
  changes: number;
  /** The value in the latest reply, or null. */
  known: unknown;
};

export const keyValueScripts: Scripts = (options) => {
  const requests = new KeyValueRequests(options);
  return (seat = { index: 0, clients: 1, nodes: 1 }) => {
    const keys = options.keyCount ?? Math.max(keysMin, Math.ceil(seat.clients / clientsPerKey));
    return {
      next: () => (onlyReads(seat) ? requests.nextRead(keys) : requests.next(keys)),
      finalReads: () => requests.finalReads(seat),
    };
  };
};

/** Every second client of a node keeps reading while the others wait for a failover. A race needs two writers, though. */
function onlyReads({ index, clients, nodes }: Seat): boolean {
  return clients > 2 && Math.floor(index / nodes) % 2 === 1;
}

class KeyValueRequests {
  readonly #options: ScriptOptions;
  readonly #registers: Register[] = [];
  /** The keys in use. One that has had all its changes leaves its slot to a new one. */
  readonly #slots = new Map<number, Register>();
  #slot = 0;
  #hasSwapped = false;

  constructor(options: ScriptOptions) {
    this.#options = options;
  }

  nextRead(keys: number): Action {
    const current = this.#pick(keys);
    if (!this.#happens("earlierKey")) return readOf(current);
    return readOf(this.#registers[this.#below(this.#registers.length)]!);
  }

  next(keys: number): Action {
    if (this.#happens("read")) return this.nextRead(keys);
    const register = this.#pick(keys);
    if (register.known === null || this.#happens("write")) return this.#write(register);
    // Every `cas` aims to match until one has, so that a correct store shows a success even in a short test.
    if (!this.#hasSwapped) return this.#cas(register, register.known);
    if (this.#happens("casOfMissingKey")) return this.#cas(this.#unusedRegister(), 0, 1);
    const isEarlier = this.#happens("casOfEarlierValue");
    return this.#cas(register, isEarlier ? this.#below(register.nextValue) : register.known);
  }

  /** The clients of each node divide the latest keys among them. */
  finalReads({ index, clients, nodes }: Seat): Action[] {
    const onNode = Math.ceil((clients - (index % nodes)) / nodes);
    return this.#registers
      .filter(({ key }) => key % onNode === Math.floor(index / nodes))
      .slice(-finalReadsMax)
      .map(readOf);
  }

  #write(register: Register): Action {
    const { key } = register;
    const value = this.#valueFor(register);
    const perform = async (ask: Ask): Promise<unknown> => {
      await change(register, ask, { type: "write", key, value });
      register.known = value;
      return value;
    };
    return { f: "write", key, value, perform };
  }

  #cas(register: Register, from: unknown, to = this.#valueFor(register)): Action {
    const { key } = register;
    const perform = async (ask: Ask): Promise<unknown> => {
      await change(register, ask, { type: "cas", key, from, to });
      register.known = to;
      this.#hasSwapped = true;
      return [from, to];
    };
    return { f: "cas", key, value: [from, to], perform };
  }

  #pick(keys: number): Register {
    const { maxWritesPerKey = 16 } = this.#options;
    if (!this.#happens("sameKey")) this.#slot = this.#below(keys);
    const current = this.#slots.get(this.#slot);
    if (current !== undefined && current.changes < maxWritesPerKey) return current;
    const unused = this.#unusedRegister();
    this.#registers.push(unused);
    this.#slots.set(this.#slot, unused);
    return unused;
  }

  #unusedRegister(): Register {
    return { key: this.#registers.length, nextValue: 0, changes: 0, known: null };
  }

  #valueFor(register: Register): number {
    return this.#happens("repeatedValue") ? this.#below(register.nextValue) : register.nextValue++;
  }

  #happens(name: keyof typeof chances): boolean {
    return this.#options.random.float() < chances[name];
  }

  #below(limit: number): number {
    return Math.floor(this.#options.random.float() * limit);
  }
}

/** A refused change does not count, so the keys from before an outage are still in use after it. */
async function change(register: Register, ask: Ask, request: Request): Promise<void> {
  register.changes++;
  try {
    await ask(request);
  } catch (error) {
    if (error instanceof ErrorReply && error.isDefinite) register.changes--;
    throw error;
  }
}

function readOf(register: Register): Action {
  const { key } = register;
  const perform = async (ask: Ask): Promise<unknown> => {
    const reply = await ask({ type: "read", key }).catch((error: unknown) => {
      if (error instanceof ErrorReply && error.code === refusalCodes.noSuchKey)
        return { value: null };
      throw error;
    });
    register.known = fieldOf(reply, "value");
    return register.known;
  };
  return { f: "read", key, perform };
}
