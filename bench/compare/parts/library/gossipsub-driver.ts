/** Messages through stock gossipsub, whose node runs in the program itself. */
import { startGossipsub } from "../gossipsub.ts";
import { type Driver, indexOfValue, valueAt } from "./work.ts";

export async function gossipsubDriver(...ports: string[]): Promise<Driver> {
  const { pubsub } = (await startGossipsub(ports, { emitSelf: false })).services;
  return {
    callsOf: ({ bytes }) => ({
      publish: (index) => pubsub.publish("bench", Buffer.from(valueAt(index, bytes))),
    }),
    async consume({ bytes }, tally, signal) {
      pubsub.addEventListener(
        "message",
        ({ detail }) => tally.add(indexOfValue(detail.data, bytes)),
        { signal },
      );
    },
  };
}
