import { openState } from "../../src/daemon/open-state.ts";
import type { LoadedNode } from "../../src/daemon/setup.ts";
import { signDeposit } from "../../src/state/writer.ts";
import { hold } from "../state/deposit-fixture.ts";
import { register, stampOf, testWriter } from "../state/fixture.ts";

/** Leaves a deposit of the key `held` in a stopped node, as a crash does. */
export async function leaveDeposit(
  node: LoadedNode,
  author = testWriter("ann").identity,
): Promise<void> {
  const signer = { identity: author, network: node.network.id, nonce: new Uint8Array(8).fill(1) };
  const batch = {
    namespace: "default",
    entries: [register("held", "v")],
    stamp: stampOf(Date.now()),
  };
  const { state, store } = openState(node);
  hold(state, signDeposit(signer, new Uint8Array(8).fill(2), batch), node.network.id);
  await store.close();
}
