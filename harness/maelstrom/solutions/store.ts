import { call } from "../protocol.ts";

/** Values in one of Maelstrom's services, which start as `initial`. */
export function storeOf<Value>(service: string, initial: Value) {
  async function read(key: string): Promise<Value> {
    return (await call(service, { type: "read", key })).value ?? initial;
  }

  async function write(key: string, value: Value): Promise<void> {
    await call(service, { type: "write", key, value });
  }

  async function swap(key: string, from: Value, to: Value): Promise<boolean> {
    const reply = await call(service, { type: "cas", key, from, to, create_if_not_exists: true });
    return reply.type !== "error";
  }

  /** Changes a value atomically, and returns the previous one. */
  async function update(key: string, change: (value: Value) => Value): Promise<Value> {
    const from = await read(key);
    return (await swap(key, from, change(from))) ? from : update(key, change);
  }

  /** Like `update`, but loses concurrent changes. */
  async function overwrite(key: string, change: (value: Value) => Value): Promise<Value> {
    const from = await read(key);
    await write(key, change(from));
    return from;
  }

  return { read, write, swap, update, overwrite };
}
