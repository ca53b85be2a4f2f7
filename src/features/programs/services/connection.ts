/** One connection to a service through the control API. An HTTP response cannot end before its request, so the end of the output is an event. */
import { toCoterieError } from "../../../core/errors.ts";
import type { Connector } from "./connector.ts";
import type { Selection } from "./selection.ts";

type Output = { readonly dataBase64: string } | { readonly end: true };

/** Rejects as `Connector.connect`. */
export async function openConnection(
  connector: Connector,
  service: Selection,
  input: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<AsyncIterable<Output>> {
  const { lease, channel } = await connector.connect(
    service,
    { policy: "round-robin", client: "" },
    signal,
  );
  const fail = (error: unknown): void => {
    channel.abort(toCoterieError(error));
    lease.end();
  };
  const onAbort = (): void => fail(signal.reason);
  signal.addEventListener("abort", onAbort, { once: true });
  const send = async (): Promise<void> => {
    for await (const chunk of input) await channel.write(chunk);
    await channel.end();
  };
  const sent = send();
  sent.catch(fail);
  return (async function* receive(): AsyncGenerator<Output> {
    try {
      for await (const chunk of channel.chunks) yield { dataBase64: chunk.toBase64() };
      yield { end: true };
      await sent;
    } finally {
      signal.removeEventListener("abort", onAbort);
      lease.end();
    }
  })();
}
