/** Why the public DHT gives no path, and what to do about it. */
import { CoterieError } from "../../core/errors.ts";
import type { CallFailure } from "./messages.ts";

export type DhtCause =
  | CallFailure
  | "unacquainted"
  | "missing"
  | "unsupported"
  | "crashed"
  | "metered"
  | "unreachable";

const reachableMember =
  "add a member that both can reach, such as a server or a machine with a forwarded port";

const explanations: Readonly<Record<DhtCause, readonly [message: string, hint: string]>> = {
  missing: [
    "the public DHT needs the hyperdht package, which is not installed",
    "run: coterie public-dht install",
  ],
  unsupported: [
    "the public DHT needs macOS, Windows, or Linux with glibc 2.33 or newer, on x64 or arm64",
    `to connect two homes without it, ${reachableMember}`,
  ],
  crashed: [
    "the process for the public DHT has failed",
    "it restarts by itself; if this lasts, run: coterie public-dht install",
  ],
  metered: [
    "the public DHT is paused on this metered connection",
    "to use it anyway, run: coterie config set network.cost free; coterie config reload",
  ],
  unreachable: [
    "the public DHT does not answer: this machine is offline, UDP is blocked, or the bootstrap nodes are down",
    `allow outgoing UDP and check network.publicDhtBootstrap, or ${reachableMember}`,
  ],
  absent: [
    "not found on the public DHT",
    "check that the other machine is online with network.publicDht on, and that both clocks show the right date; a ticket finds only the member that made it, and only until it expires or is used up",
  ],
  unacquainted: [
    "not found on the public DHT, and not seen since this node joined",
    "a member that has not heard of this node cannot meet it there: have it online once together with a member that knows both, or on one LAN with this node; it also needs network.publicDht on, and the right date",
  ],
  punchFailed: [
    "found on the public DHT, but hole punching failed",
    `this node keeps trying; if this lasts, ${reachableMember}`,
  ],
  sameAddress: [
    "found on the public DHT, but hole punching failed: both machines share an outside address, and their router may not pass traffic back inside",
    `on one LAN, open the peer port (network.listen) in the firewall of either machine; behind a provider's NAT, ${reachableMember}`,
  ],
  symmetric: [
    "found on the public DHT, but both machines are behind symmetric NATs, which hole punching cannot pass",
    `move one to another network, or ${reachableMember}`,
  ],
};

export class DhtError extends CoterieError {
  readonly kind: DhtCause;

  constructor(kind: DhtCause, detail?: string) {
    const [message, hint] = explanations[kind];
    const code = kind === "missing" || kind === "unsupported" ? "BAD_RUNTIME" : "UNREACHABLE";
    super(code, detail === undefined ? message : `${message} (${detail})`, { hint });
    this.kind = kind;
  }
}

/** The advice for a join that finds no path while the public DHT is off. */
export const publicDhtAdvice =
  "two homes without a server can try --public-dht on both machines (experimental)";
