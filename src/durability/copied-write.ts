/** A write that waits for copies. The wait begins as soon as its batches may leave, so that the flushes here and on a member overlap. */
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { Clock } from "../core/ports.ts";
import { keyRefOf } from "../state/storage/tables.ts";
import type { Write } from "../state/write.ts";
import type { OnSigned } from "../state/writes/early-sends.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { CopiesRequest, CopiesResult } from "./copy-wait.ts";
import type { DataSet } from "./data-set.ts";
import type { Durability } from "./durability.ts";
import { durabilityLimits } from "./limits.ts";

type CopiedWriteDeps = {
  readonly clock: Clock;
  readonly node: Pick<Replication, "write">;
  readonly durability: Durability;
};

export type CopiedWriteRequest = Omit<CopiesRequest, "keys" | "bundles"> & {
  readonly namespace: string;
  readonly writes: readonly Write[];
  readonly atomic?: boolean | undefined;
};

/** The write has succeeded only once both have resolved. */
type CopiedWrite = {
  /** As `LocalWrites.write`, but a failed flush or a stop after the last commit is `UNKNOWN`. */
  readonly written: Promise<bigint>;
  /** It also rejects if `written` does, and need not be awaited then. */
  readonly copied: Promise<CopiesResult>;
};

export function writeWithCopies(
  { clock, node, durability }: CopiedWriteDeps,
  { namespace, writes, atomic = false, ...request }: CopiedWriteRequest,
): CopiedWrite {
  const deadlineMs = clock.monotonicMs() + request.timeoutMs;
  const isDeliverable = allTakeDeliveries(request.data);
  const bundles = new Set<Uint8Array>();
  const sendable = Promise.withResolvers<void>();
  let [signed, early] = [0, 0];
  const onSigned: OnSigned = (bundle, departure) => {
    signed++;
    if (departure === "now" && ++early === writes.length) sendable.resolve();
    if (departure === "never" || bundle.length > durabilityLimits.deliveryBytesMax) return false;
    bundles.add(bundle);
    return isDeliverable;
  };
  const failed = new AbortController();
  // This listener is cheaper than `AbortSignal.any`, which every write would pay for.
  const onAbort = (): void => failed.abort(request.signal.reason);
  const stopListening = (): void => request.signal.removeEventListener("abort", onAbort);
  request.signal.addEventListener("abort", onAbort);
  const written = node
    .write(namespace, writes, request.signal, { atomic, onSigned })
    .catch((error: unknown) => {
      failed.abort(error);
      const cause = toCoterieError(error);
      const isCutShort = cause.code.startsWith("STORE_") || cause.code === "SHUTTING_DOWN";
      throw isCutShort && signed === writes.length ? unflushedError(cause) : error;
    });
  const copied = Promise.race([written, sendable.promise]).then(() =>
    durability.awaitCopies({
      ...request,
      keys: writes.map((write) => keyRefOf(namespace, write)),
      bundles: [...bundles],
      timeoutMs: deadlineMs - clock.monotonicMs(),
      signal: failed.signal,
    }),
  );
  copied.then(stopListening, stopListening); // The caller awaits it only after `written`.
  return { written, copied };
}

/** Otherwise the member that is asked may depend on gossip. */
function allTakeDeliveries({ holders, takesDeliveries }: DataSet): boolean {
  return takesDeliveries !== undefined && holders().keys().every(takesDeliveries);
}

function unflushedError(cause: CoterieError): CoterieError {
  const message = `the write may have taken effect, or may still do so: ${cause.message}`;
  return new CoterieError("UNKNOWN", message, {
    hint: "once the daemon runs again, repeat the write or read the key",
    cause,
  });
}
