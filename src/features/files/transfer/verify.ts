/** Checks blocks against their CIDs. */
import type { CID } from "multiformats/cid";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../../../core/errors.ts";
import { sha256 } from "../../../core/identity.ts";
import type { HashResult, Hasher } from "../../../core/ports.ts";
import { entryUrl } from "../../../host/process/entry-url.ts";
import { WorkerThread } from "../../../host/process/worker-thread.ts";
import { transferLimits } from "./limits.ts";

/** SHA-256 on a thread that starts with the first request. Buffers are transferred to it and back, not copied. */
export class HashThread implements Hasher {
  readonly #thread = new WorkerThread({
    entry: entryUrl("hash-worker", import.meta.url),
    heapMiBMax: transferLimits.hashHeapMiBMax,
    youngMiBMax: transferLimits.hashYoungMiBMax,
    requestMsMax: transferLimits.hashMsMax,
    waitingMax: transferLimits.hashesWaitingMax,
  });

  /** Rejects with `OVERLOADED`, or `SHUTTING_DOWN` after `stop`. */
  async sha256(bytes: Uint8Array): Promise<HashResult> {
    // the type of the message in hash-worker.ts
    return (await this.#thread.ask({ bytes }, [bytes.buffer as ArrayBuffer])) as HashResult;
  }

  crc32(bytes: Uint8Array): Promise<{ bytes: Uint8Array; crc: number }> {
    return this.#thread.ask({ bytes, isCrc: true }, [bytes.buffer as ArrayBuffer]) as ReturnType<
      HashThread["crc32"]
    >;
  }

  stop(): Promise<void> {
    return this.#thread.stop();
  }
}

const sha256Code = 0x12;
const identityCode = 0x00;

/** Throws `UNSUPPORTED_TYPE` unless the hash is SHA-256, or the CID itself contains a short block. */
export function checkVerifiable(cid: CID): void {
  const { code, digest } = cid.multihash;
  if (code === sha256Code && digest.length === 32) return;
  if (code === identityCode && digest.length <= transferLimits.identityBytesMax) return;
  throw new CoterieError("UNSUPPORTED_TYPE", `${cid.toString()} has an unsupported hash`);
}

export function matchesCid(cid: CID, bytes: Uint8Array): boolean {
  return isDigestOf(cid, sha256(bytes));
}

/** `digest` is the SHA-256 of a block. */
export function isDigestOf({ multihash }: CID, digest: Uint8Array): boolean {
  return multihash.code === sha256Code && equals(digest, multihash.digest);
}

/** The block inside a CID with the identity "hash". */
export function inlineBytes(cid: CID): Uint8Array | undefined {
  return cid.multihash.code === identityCode ? cid.multihash.digest : undefined;
}
