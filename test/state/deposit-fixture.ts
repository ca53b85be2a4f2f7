/** Puts that are signed twice: in a batch, and in a deposit. */
import { BinaryWriter, compareBytes } from "../../src/core/codec.ts";
import { verifyBundle } from "../../src/state/bundle.ts";
import type { Entry } from "../../src/state/entry.ts";
import type { State } from "../../src/state/state.ts";
import { network } from "./fixture.ts";

export type Twin = "batch" | "deposit";

const hashOf = (bundle: Uint8Array) => verifyBundle(bundle, network).entries[0]!.hash;

/** Writes a put. Its deposit is signed until the hashes let `winner` win the merge. */
export function writeTwins(
  author: State,
  put: Entry,
  { atMs, namespace = "default", winner }: { atMs: number; namespace?: string; winner?: Twin },
): Record<Twin, Uint8Array> {
  const batch = author.write([{ namespace, entries: [put] }], atMs)[0]!;
  for (let attempt = 0; attempt < 100_000; attempt++) {
    const deposit = author.signDeposit(batch, [put], atMs)!;
    const later = compareBytes(hashOf(deposit), hashOf(batch.bundle)) > 0 ? "deposit" : "batch";
    if (later === (winner ?? later)) return { batch: batch.bundle, deposit };
  }
  throw new Error(`the ${winner} never wins`);
}

/** Stores a deposit without a `DepositHolder`, so that no timer redeems it. */
export function hold(state: State, deposit: Uint8Array, networkId = network): void {
  state.deposits.add([verifyBundle(deposit, networkId)], 0);
}

export function requestOf(deposits: readonly Uint8Array[]): Uint8Array {
  const request = new BinaryWriter();
  for (const deposit of deposits) request.prefixed(deposit);
  return request.finish();
}
