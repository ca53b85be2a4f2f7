import * as Y from "yjs";
import type { TextBindingOptions } from "../../../../yjs.ts";
import { directClient } from "./client.ts";

type BindingClient = TextBindingOptions["node"]["client"];
type Follow = typeof directClient.stream<"GET /v1/doc/{ns}/{key}/follow">;

/**
 * Returns a client for a `TextBinding` that calls `onDeleted` instead of passing on the document's deletion. The binding would create
 * the document again from its whole text, and with two people typing, that text would appear twice.
 */
export function clientUntilDeleted(onDeleted: () => void): BindingClient {
  let hasExisted = false;
  async function* stream(...call: Parameters<Follow>): ReturnType<Follow> {
    for await (const change of directClient.stream(...call)) {
      const { structs } = Y.decodeUpdate(Uint8Array.fromBase64(change.updateBase64));
      if (change.isWhole && structs.length === 0 && hasExisted) return onDeleted();
      hasExisted ||= structs.length > 0;
      yield change;
    }
  }
  return { request: directClient.request, stream } as BindingClient;
}
