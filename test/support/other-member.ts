import { systemClock } from "../../src/host/system.ts";
import { makeBatch, somePeer, stampOf, testWriter } from "../../harness/state.ts";
import type { TestContext } from "./feature-context.ts";

/** Peer id of the member that writes with `receiveFromOther`. */
export const otherMember: string = testWriter("bob").identity.peer;

/** The node receives a batch that another member wrote `agoMs` ago; `seq` counts that member's batches. */
export function receiveFromOther(
  { state }: TestContext,
  namespace: string,
  entries: Parameters<typeof makeBatch>[0]["entries"],
  agoMs: number,
  seq = 1n,
): void {
  const batch = makeBatch({
    writer: testWriter("bob"),
    namespace,
    seq,
    stamp: stampOf(systemClock.wallMs() - agoMs),
    entries,
    ...(seq === 1n ? {} : { prev: new Uint8Array(32).fill(1) }),
  });
  state.ingest(batch.bundle(), somePeer, systemClock.wallMs());
}
