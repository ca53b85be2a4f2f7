/** Who belongs to the simulated network: two owners, an admin, and members. All know only their own grant at first. */
import type { Identity } from "../src/core/identity.ts";
import { publicKeyOf } from "../src/core/ids.ts";
import type { Gate, PeerId } from "../src/core/ports.ts";
import { GateSession } from "../src/trust/gate.ts";
import { Roster } from "../src/trust/roster.ts";
import { type Grant, type Issuer, type Rank, ranks, signGrant } from "../src/trust/statement.ts";
import { testWriter } from "../harness/state.ts";
import { nowMs, root } from "../harness/trust.ts";

export { network } from "../harness/trust.ts";

/** The first of these nodes can be removed by nobody but the root key, which is not used here. */
export const owners = 2;

export function foundingGrant(node: number): Grant {
  if (node < owners) return grantTo(node, ranks.owner, root);
  const owner = { identity: nodeIdentity(0), proof: foundingGrant(0) };
  if (node === owners) return grantTo(node, ranks.admin, owner);
  return grantTo(node, ranks.member, {
    identity: nodeIdentity(owners),
    proof: foundingGrant(owners),
  });
}

export function nodeIdentity(node: number): Identity {
  return testWriter(`node ${node}`).identity;
}

export function grantTo(node: number, rank: Rank, issuer: Issuer): Grant {
  const subject = nodeIdentity(node).publicKey;
  return signGrant(issuer, { subject, rank, signedAtMs: nowMs });
}

/** A member that connects to everybody, whatever it hears about them or about itself. */
export function carelessGate(network: Uint8Array, self: Issuer["identity"]): Gate {
  const roster = new Roster(network);
  const owner = { identity: nodeIdentity(0), proof: foundingGrant(0) };
  const subject = self.publicKey;
  roster.add([signGrant(owner, { subject, rank: ranks.member, signedAtMs: nowMs })]);
  return {
    open: (peer) => {
      const deps = { roster, self: subject, request: undefined, issuer: undefined, nowMs };
      const session = new GateSession(deps, publicKeyOf(peer));
      return {
        start: () => session.start(),
        receive: (frame) => {
          const step = session.receive(frame);
          return "send" in step ? step.send : undefined;
        },
      };
    },
  };
}

/** Runs the exchange between the two ends of a new connection. Throws if one of them refuses the other. */
export function passGates(
  one: { readonly self: PeerId; readonly gate: Gate },
  two: { readonly self: PeerId; readonly gate: Gate },
): void {
  const [here, there] = [one.gate.open(two.self), two.gate.open(one.self)];
  let [fromHere, fromThere]: (Uint8Array | undefined)[] = [here.start(), there.start()];
  while (fromHere !== undefined && fromThere !== undefined) {
    const failures: unknown[] = [];
    const next = (exchange: typeof here, frame: Uint8Array): Uint8Array | undefined => {
      try {
        return exchange.receive(frame);
      } catch (error) {
        failures.push(error);
        return undefined;
      }
    };
    [fromHere, fromThere] = [next(here, fromThere), next(there, fromHere)];
    if (failures.length > 0) throw failures[0];
  }
}
