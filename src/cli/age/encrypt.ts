import type { Encrypter } from "age-encryption";
import { CoterieError } from "../../core/errors.ts";
import type { OutputFile } from "../output-file.ts";
import { askNewPassphrase, checkNewPassphrase } from "../passphrase.ts";
import { type AgeOptions, asksToEncrypt, readPassphraseFile, type Terminal } from "./options.ts";
import { addRecipients, isPostQuantum } from "./recipients.ts";
import type { Unwrap } from "./decrypt.ts";

export type Encryption = {
  /** The public keys; none with a passphrase. */
  readonly recipients: readonly string[];
  wrap(sink: OutputFile): OutputFile;
  /** Opens the one file that was written, so that it can be verified without a recipient's key. */
  readonly unwrap: Unwrap;
};

/** Undefined if the options ask for none. Throws `USAGE` or `BAD_PASSPHRASE`. */
export async function encryptionOf(
  io: Terminal,
  options: AgeOptions,
): Promise<Encryption | undefined> {
  if (!asksToEncrypt(options)) return undefined;
  if (options.encrypt && (options.recipient ?? options.recipientsFile)) {
    throw new CoterieError(
      "USAGE",
      "--encrypt uses a passphrase, and cannot be combined with --recipient or --recipients-file",
      {
        hint: "--recipient alone encrypts to a public key",
      },
    );
  }
  const age = await import("age-encryption");
  const [encrypter, decrypter] = [new age.Encrypter(), new age.Decrypter()];
  const recipients = await addRecipients(encrypter, io, options);
  if (recipients.length === 0) {
    const passphrase = await newPassphrase(io, options);
    encrypter.setPassphrase(passphrase);
    decrypter.addPassphrase(passphrase);
  } else {
    // The library does not reveal the file's key, so a further recipient opens it. That must be of the same kind, and is never saved.
    const isHybrid = recipients.some(isPostQuantum);
    const identity = await (isHybrid ? age.generateHybridIdentity() : age.generateX25519Identity());
    encrypter.addRecipient(await age.identityToRecipient(identity));
    decrypter.addIdentity(identity);
  }
  return {
    recipients,
    wrap: (sink) => encrypting(encrypter, sink),
    unwrap: (header) => decrypter.decryptHeader(header),
  };
}

async function newPassphrase(io: Terminal, { passphraseFile }: AgeOptions): Promise<string> {
  if (passphraseFile === undefined) return askNewPassphrase(io, "New passphrase for the file: ");
  return checkNewPassphrase(await readPassphraseFile(passphraseFile, io));
}

function encrypting(encrypter: Encrypter, sink: OutputFile): OutputFile {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  const piped = encrypter
    .encrypt(readable)
    .then((encrypted) =>
      encrypted.pipeTo(new WritableStream({ write: (chunk) => sink.write(chunk) })),
    );
  // lets a waiting write reject with the error
  piped.catch((error: unknown) => (readable.locked ? undefined : readable.cancel(error)));
  return {
    write: (chunk) => writer.write(chunk),
    finish: async () => {
      await Promise.all([piped, writer.close()]);
      await sink.finish();
    },
    // without its last chunk, what a pipe has received cannot pass for complete
    abort: () => sink.abort(),
  };
}
