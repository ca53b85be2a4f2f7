import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";

/**
 * Runs `work` with a cache in front of Node's signature check. Thousands of simulated nodes verify the same member records, which would
 * take half of the run time. A record contains its public key, so message and signature identify the check.
 */
export function withRecordsVerifiedOnce<T>(work: () => T): T {
  const { verify } = crypto;
  const results = new Map<string, boolean>();
  const cached = (
    none: null,
    data: Uint8Array,
    key: crypto.KeyObject,
    signature: Uint8Array,
  ): boolean => {
    const name = Buffer.concat([signature, data]).toString("latin1");
    const isValid = results.get(name) ?? verify(none, data, key, signature);
    results.set(name, isValid);
    return isValid;
  };
  Object.assign(crypto, { verify: cached });
  syncBuiltinESMExports();
  try {
    return work();
  } finally {
    Object.assign(crypto, { verify });
    syncBuiltinESMExports();
  }
}
