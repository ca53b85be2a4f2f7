import { expect, onTestFinished, test, vi } from "vitest";
import { identityFromSeed } from "../../../../../src/core/identity.ts";
import { ageEnvelopes } from "../../../../../src/features/files/keepers/format/envelopes.ts";

const { seed, publicKey } = identityFromSeed(new Uint8Array(32).fill(1));
const plain = Uint8Array.of(1, 2, 3);

test("a failure of WebCrypto is not taken for damage", async () => {
  const sealed = await ageEnvelopes.seal([publicKey], plain);
  const failure = new DOMException("out of memory", "OperationError");
  const deriveBits = crypto.subtle.deriveBits.bind(crypto.subtle);
  // The first derivation is that of the identity's own public key.
  const spy = vi
    .spyOn(crypto.subtle, "deriveBits")
    .mockImplementationOnce(deriveBits)
    .mockRejectedValueOnce(failure);
  onTestFinished(() => spy.mockRestore());
  await expect(ageEnvelopes.open([seed], sealed)).rejects.toBe(failure);
  expect(await ageEnvelopes.open([seed], sealed)).toEqual(plain);
});

test("a share that WebCrypto refuses is damage", async () => {
  const sealed = Buffer.from(await ageEnvelopes.seal([publicKey], plain));
  sealed.write("A".repeat(43), sealed.indexOf("X25519 ") + "X25519 ".length);
  expect(await ageEnvelopes.open([seed], new Uint8Array(sealed))).toBeUndefined();
});
