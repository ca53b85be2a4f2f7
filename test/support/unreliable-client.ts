import type { Client } from "../../src/client/client.ts";
import { CoterieError } from "../../src/core/errors.ts";

/** A client whose requests fail before or after they have arrived, and whose streams break, when `isBroken` says so. */
export function unreliable(inner: Client, isBroken: () => boolean): Client {
  const check = (): void => {
    if (isBroken()) throw new CoterieError("UNREACHABLE", "the daemon broke off");
  };
  type AnyClient = Record<"request" | "stream", (name: string, input: object) => unknown>;
  const { request, stream } = inner as unknown as AnyClient;
  const client: AnyClient = {
    request: async (name, input) => {
      check();
      const answer = await request(name, input);
      check();
      return answer;
    },
    stream: async function* (name, input) {
      for await (const item of stream(name, input) as AsyncIterable<unknown>) {
        check();
        yield item;
      }
    },
  };
  return client as unknown as Client;
}
