/** The workloads in which each operation is one request. */
import {
  type Action,
  type Body,
  ErrorReply,
  MalformedReply,
  type Request,
  type Scripts,
} from "./workload.ts";

/** With several keys, a lost write is likely to be read before the next write hides the loss. */
const keysUsual = 5;
const keyDoesNotExist = 20;

function fieldOf(reply: Body, name: string): unknown {
  if (reply[name] === undefined) throw new MalformedReply(`"${name}" is missing`);
  return reply[name];
}

/** Returns an action whose reply has no result. */
function change(event: Omit<Action, "perform">, request: Request): Action {
  return { ...event, perform: (ask) => ask(request).then(() => event.value) };
}

export const echoScripts: Scripts = () => {
  let count = 0;
  const next = (): Action => {
    const echo = `Please echo ${count++}`;
    return {
      f: "echo",
      value: echo,
      perform: async (ask) => fieldOf(await ask({ type: "echo", echo }), "echo"),
    };
  };
  return () => ({ next });
};

export const idScripts: Scripts = () => {
  const generate: Action = {
    f: "generate",
    perform: async (ask) => fieldOf(await ask({ type: "generate" }), "id"),
  };
  return () => ({ next: () => generate });
};

/** `type` is that of the request that adds an element; `one` and `all` are the fields of that request and of a read's reply. */
export function setScripts({ type, one, all }: Record<"type" | "one" | "all", string>): Scripts {
  const read: Action = {
    f: "read",
    async perform(ask) {
      // Go encodes an empty slice as null.
      const elements = fieldOf(await ask({ type: "read" }), all) ?? [];
      if (!Array.isArray(elements)) throw new MalformedReply(`"${all}" must be a list`);
      return elements as unknown[];
    },
  };
  return ({ random }) => {
    let count = 0;
    const add = (value: number): Action => change({ f: "add", value }, { type, [one]: value });
    return () => ({
      next: () => (random.float() < 0.5 ? read : add(count++)),
      finalReads: () => [read],
    });
  };
}

export function counterScripts(deltaMin: number, deltaMax: number): Scripts {
  const read: Action = {
    f: "read",
    async perform(ask) {
      const value = fieldOf(await ask({ type: "read" }), "value");
      if (typeof value !== "number") throw new MalformedReply('"value" must be a number');
      return value;
    },
  };
  return ({ random }) => {
    const add = (): Action => {
      const delta = deltaMin + Math.floor(random.float() * (deltaMax - deltaMin + 1));
      return change({ f: "add", value: delta }, { type: "add", delta });
    };
    return () => ({ next: () => (random.float() < 0.5 ? read : add()), finalReads: () => [read] });
  };
}

/** Each value is written once, so a read shows which write it saw. */
export const keyValueScripts: Scripts = ({ random, keyCount = keysUsual }) => {
  let count = 0;
  const lastRead = new Map<number, unknown>();
  const read = (key: number): Action => ({
    f: "read",
    key,
    async perform(ask) {
      const reply = await ask({ type: "read", key }).catch((error: unknown) => {
        if (error instanceof ErrorReply && error.code === keyDoesNotExist) return { value: null };
        throw error;
      });
      lastRead.set(key, fieldOf(reply, "value"));
      return lastRead.get(key);
    },
  });
  const next = (): Action => {
    const key = Math.floor(random.float() * keyCount);
    const choice = random.float();
    if (choice < 0.5) return read(key);
    const value = count++;
    const from = lastRead.get(key) ?? null;
    if (from === null || choice < 0.75)
      return change({ f: "write", key, value }, { type: "write", key, value });
    return change({ f: "cas", key, value: [from, value] }, { type: "cas", key, from, to: value });
  };
  return () => ({ next });
};
