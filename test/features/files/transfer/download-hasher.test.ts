import { expect, test, vi } from "vitest";
import { sha256Of } from "../../../../src/features/files/transfer/cid.ts";
import { downloadHasher } from "../../../../src/features/files/transfer/download-hasher.ts";

test.each([
  { cores: 2, sampleMs: 0.04, onThread: 0 },
  { cores: 2, sampleMs: 0.2, onThread: 1 },
  { cores: 8, sampleMs: 0.04, onThread: 1 },
])("only a small machine with fast SHA-256 hashes inline: %o", async (machine) => {
  let nowMs = 0;
  const clock = { monotonicMs: () => (nowMs += machine.sampleMs) };
  const bytes = Uint8Array.of(1, 2, 3);
  const hashed = { bytes, digest: sha256Of(bytes) };
  const sha256 = vi.fn(async () => hashed);
  expect(await downloadHasher({ sha256 }, clock, machine.cores).sha256(bytes)).toEqual(hashed);
  expect(sha256).toHaveBeenCalledTimes(machine.onThread);
});
