import { open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Decryption, isEncrypted } from "../../../cli/age/decrypt.ts";
import { inputFileError } from "../../../cli/input.ts";
import { Lookahead } from "../../../cli/lookahead.ts";
import { systemRandom } from "../../../host/system.ts";

type Chunks = AsyncGenerator<Uint8Array, void>;

/**
 * Resolves with the lines of an export. An encrypted one is authenticated to its end first, so that a truncated file imports nothing.
 * A pipe cannot be read twice, so the ciphertext is copied to a temporary file.
 */
export async function openExport(chunks: Chunks, decryption: Decryption): Promise<Chunks> {
  const file = new Lookahead(chunks);
  if (!isEncrypted((await file.readFirstLine()).toString("latin1"))) return file.all();
  const path = join(tmpdir(), `coterie-import-${systemRandom.bytes(16).toHex()}`);
  const fail = (error: unknown): never => {
    throw inputFileError(path, "write", error);
  };
  const copy = await open(path, "wx+", 0o600).catch(fail);
  async function* read(autoClose: boolean): Chunks {
    yield* copy.createReadStream({ start: 0, autoClose });
  }
  try {
    await rm(path); // it stays readable while it is open
    for await (const chunk of file.all()) await copy.writeFile(chunk).catch(fail);
    for await (const chunk of decryption.read(read(false))) void chunk;
    return decryption.read(read(true));
  } catch (error) {
    await copy.close();
    throw error;
  }
}
