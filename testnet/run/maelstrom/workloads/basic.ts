/** The workloads without keys: echo, ids, sets and counters. */
import { type Action, fieldOf, MalformedReply, type Request, type Scripts } from "./workload.ts";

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
  // A node that is restarted at the end must not repeat its first id.
  return () => ({ next: () => generate, finalReads: () => [generate] });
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

/** Each amount comes from one of the ranges. */
export function counterScripts(...ranges: [min: number, max: number][]): Scripts {
  const read: Action = {
    f: "read",
    async perform(ask) {
      const value = fieldOf(await ask({ type: "read" }), "value");
      if (!Number.isInteger(value)) throw new MalformedReply('"value" must be an integer');
      return value;
    },
  };
  return ({ random }) => {
    const add = (): Action => {
      const [deltaMin, deltaMax] = ranges[Math.floor(random.float() * ranges.length)]!;
      const delta = deltaMin + Math.floor(random.float() * (deltaMax - deltaMin + 1));
      return change({ f: "add", value: delta }, { type: "add", delta });
    };
    return () => ({ next: () => (random.float() < 0.5 ? read : add()), finalReads: () => [read] });
  };
}
