/** Deprecated settings. They work in the file, as variables, as flags and in `coterie config`. */
import { Type } from "typebox";

/** The current names by the old ones. If one place has both, the current one wins. */
export const renamedSettings: ReadonlyMap<string, string> = new Map([
  ["tags", "labels"],
  ["network.meetingPort", "network.rendezvousPort"],
]);

/** Settings without a successor. The description is the advice in the warning. */
export const retiredSettings = Type.Object({
  profile: Type.Enum(["laptop", "server"], {
    default: "laptop",
    description: "set network.connectionsWanted and network.connectionsMax",
  }),
  gossip: Type.Object({
    coalesceMs: Type.Integer({
      default: 0,
      minimum: 0,
      maximum: 1_000,
      description: "it has no effect, since writes are batched without waiting",
    }),
  }),
});

/** The defaults that a retired setting changes. */
export function impliedDefaults(key: string, value: unknown): Readonly<Record<string, number>> {
  const isServer = key === "profile" && value === "server";
  return isServer ? { "network.connectionsWanted": 50, "network.connectionsMax": 500 } : {};
}

/** In the sizes that 4c7cefb had, a plain number is bytes. */
export function currentValue(key: string, value: unknown): unknown {
  const isSize = /^files\.(?:quota|\w+Rate)$/.test(key) && typeof value === "string";
  return isSize && /^(?!0$)[\d.]+$/.test(value) ? `${value}B` : value;
}
