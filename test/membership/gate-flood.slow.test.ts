import { expect, test, vi } from "vitest";
import { BinaryWriter } from "../../src/core/codec.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { Admission } from "../../src/membership/admission.ts";
import { Roster } from "../../src/trust/roster.ts";
import { ranks, signRemoval, type Statement } from "../../src/trust/statement.ts";
import { manualClock, node, testNetwork, until } from "../net/fixture.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { grantTo, holder, keyOf, network, nowMs, root } from "../../harness/trust.ts";

const ann = holder("ann", ranks.owner, root);
const bob = holder("bob", ranks.admin, ann);
const clock = manualClock();

function gateOf(name: string, statements: readonly Statement[]): Admission {
  const roster = new Roster(network);
  roster.add(statements);
  const deps = { clock, log: silentLog, metrics: createMetrics(), identity: keyOf(name), roster };
  return new Admission({ ...deps, invitation: undefined, saveGrant: () => undefined });
}

function frame(verdict: number, statements: readonly Statement[]): Uint8Array {
  const out = new BinaryWriter().u8(verdict).prefixed(new Uint8Array(0));
  for (const { encoded } of statements) out.prefixed(encoded);
  return out.finish();
}

/** A member connects, accepts the gate's node and sends it statements. Returns true if it is admitted. */
function connect(
  gate: Admission,
  name: string,
  host: string,
  sent: readonly Statement[] = [],
): boolean {
  const exchange = gate.open(keyOf(name).peer, host);
  exchange.start();
  exchange.receive(frame(0, [grantTo(name, ranks.admin, ann)]));
  return exchange.receive(frame(1, sent)) === undefined;
}

const grants = Array.from({ length: 100 }, (_, n) => grantTo(`guest ${n}`, ranks.member, bob));

test("a flood keeps out neither members at other hosts nor known members at its own", () => {
  const removal = signRemoval(ann, { subject: bob.proof.subject, signedAtMs: nowMs, keeps: [] });
  const gate = gateOf("ann", [bob.proof, removal, grantTo("known", ranks.admin, ann)]);
  expect(() => {
    for (let n = 0; n < 30; n++) connect(gate, "bob", "café", grants);
  }).toThrow("too many signatures");
  expect(connect(gate, "far", "home")).toBe(true);
  expect(connect(gate, "known", "café")).toBe(true);
  expect(() => connect(gate, "near", "café")).toThrow("too many signatures");
  clock.pass(1_000);
  expect(connect(gate, "near", "café")).toBe(true);
});

test("120 unknown members at one host connect at once, each with the same news", () => {
  const gate = gateOf("ann", [ann.proof]);
  for (let n = 0; n < 120; n++) expect(connect(gate, `m${n}`, "office", grants)).toBe(true);
});

test("connections in both directions count against the peer's IP address", async () => {
  const keys = testNetwork("home");
  const [here, there] = [gateOf("ann", [ann.proof]), gateOf("bob", [bob.proof])];
  const opens = [vi.spyOn(here, "open"), vi.spyOn(there, "open")];
  const first = await node(keys, { identity: keyOf("ann"), gate: here });
  await node(keys, { identity: keyOf("bob"), gate: there, bootstrap: first.addresses() });
  await until("they connect", () => first.connected().length === 1);
  for (const open of opens) expect(open).toHaveBeenCalledWith(expect.any(String), "127.0.0.1");
});
