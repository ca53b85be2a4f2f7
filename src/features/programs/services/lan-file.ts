/** `lan.json` stores the ports that let a LAN in. They are not in `services.json`, so that 0.8.0 reads that file whole, and opens none of them. */
import { existsSync } from "node:fs";
import { type Static, Type } from "typebox";
import { endpointText } from "../../../api/local-port.ts";
import { CoterieError } from "../../../core/errors.ts";
import { readJsonFile, writeJsonFile } from "../../framework/json-file.ts";
import { checkLanEndpoint, isServiceName } from "./endpoint.ts";
import type { GatewaySettings } from "./gateway/gateway.ts";
import { serviceLimits } from "./limits.ts";
import { parseForward, type PortForward, StoredForward, storedForward } from "./local-services.ts";
import { Lan } from "./lan/lans.ts";

type LanPorts = {
  readonly forwards: readonly PortForward[];
  readonly gateway: Required<GatewaySettings> | undefined;
};

const LanFile = Type.Object({
  version: Type.Literal(1),
  forwards: Type.Array(Type.Object({ ...StoredForward.properties, lan: Lan }), {
    maxItems: serviceLimits.forwardsMax,
  }),
  gateway: Type.Optional(Type.Object({ listen: Type.String(), domain: Type.String(), lan: Lan })),
});
export type LanFile = Static<typeof LanFile>;

/** Rejects if any part of the file is invalid. */
export async function readLanPorts(path: string): Promise<LanPorts> {
  const { forwards = [], gateway } = (await readJsonFile(path, LanFile)) ?? {};
  return {
    forwards: forwards.map(({ name, peer, lan, ...forward }) => ({
      ...parseForward({ name, peer }, { ...forward, allowLan: true }),
      lan,
    })),
    gateway: gateway && {
      listen: checkLanEndpoint(gateway.listen, "the gateway"),
      domain: checkDomain(gateway.domain),
      lan: gateway.lan,
    },
  };
}

/** Leaves out the forwards on loopback. A node that has never let a LAN in gets no file. */
export async function writeLanPorts(path: string, { forwards, gateway }: LanPorts): Promise<void> {
  const file: LanFile = {
    version: 1,
    forwards: forwards.flatMap((each) =>
      each.lan ? { ...storedForward(each), lan: each.lan } : [],
    ),
    ...(gateway && { gateway: { ...gateway, listen: endpointText(gateway.listen) } }),
  };
  if (gateway || file.forwards.length > 0 || existsSync(path)) await writeJsonFile(path, file);
}

/** A single label is refused, since under `com` anyone could register a name that the gateway accepts. Throws `BAD_REQUEST`. */
export function checkDomain(text: string): string {
  const labels = text.toLowerCase().split(".");
  if (labels.length > 1 && labels.every(isServiceName) && /^[a-z]/.test(labels.at(-1)!))
    return labels.join(".");
  throw new CoterieError("BAD_REQUEST", `${JSON.stringify(text)} is not a domain for the gateway`, {
    hint: "give one with at least two labels that only you control, such as coterie.home.arpa",
  });
}
