import type { Decrypter } from "age-encryption";
import { CoterieError } from "../../core/errors.ts";
import { bareLine } from "../../core/text-file.ts";
import { readHiddenLine } from "../input.ts";
import { Lookahead } from "../lookahead.ts";
import { passphraseFlaw } from "../passphrase.ts";
import {
  type AgeOptions,
  keysIn,
  readKeyLines,
  readPassphraseFile,
  type Terminal,
} from "./options.ts";

type Chunks = AsyncGenerator<Uint8Array, void>;
/** Finds the file key in a header. */
export type Unwrap = (header: Uint8Array) => Promise<Uint8Array>;

const magic = "age-encryption.org/";
const armorStart = "-----BEGIN AGE ENCRYPTED FILE-----";
const headerBytesMax = 1024 * 1024;

export function isEncrypted(firstLine: string): boolean {
  return firstLine.startsWith(magic) || firstLine.trimStart().startsWith(armorStart);
}

/** Reads one file, as often as needed. Its key is unwrapped once. */
export class Decryption {
  readonly #name: string;
  readonly #unwrap: Unwrap;
  #fileKey: Uint8Array | undefined;

  constructor(name: string, unwrap: Unwrap) {
    this.#name = name;
    this.#unwrap = unwrap;
  }

  /** Known once reading has begun. */
  get isEncrypted(): boolean {
    return this.#fileKey !== undefined;
  }

  /** A file that is not encrypted passes unchanged. Throws `BAD_PASSPHRASE` without its key, and `BAD_FORMAT` if it is damaged. */
  async *read(chunks: Chunks): Chunks {
    const file = new Lookahead(chunks);
    const start = (await file.readFirstLine()).toString("latin1");
    if (!isEncrypted(start)) {
      yield* file.all();
      return;
    }
    try {
      yield* this.#decrypt(
        new Lookahead(start.startsWith(magic) ? file.all() : withoutArmor(file.all())),
      );
    } catch (cause) {
      if (!(cause instanceof Error) || cause instanceof CoterieError || "errno" in cause)
        throw cause;
      if (cause.message === "scrypt work factor is too high")
        throw new CoterieError(
          "BAD_FORMAT",
          "the file's scrypt work factor is above 20, which is not supported",
          {
            hint: "decrypt it with `age -d` first",
          },
        );
      if (!isWrongKey(cause))
        throw new CoterieError("BAD_FORMAT", "the encrypted file is truncated or damaged", {
          cause,
          hint: "use another copy",
        });
      throw new CoterieError("BAD_PASSPHRASE", `${this.#name}: wrong key or passphrase`, {
        hint: "give the one that the file was encrypted with",
      });
    }
  }

  async *#decrypt(file: Lookahead): Chunks {
    const age = await import("age-encryption");
    const fileKey = (this.#fileKey ??= await this.#unwrap(await file.readUpTo(headerBytesMax)));
    const decrypter = new age.Decrypter();
    decrypter.addIdentity({ unwrapFileKey: () => fileKey });
    yield* await decrypter.decrypt(ReadableStream.from(file.all()));
  }
}

/** With the keys of the options; it asks for a passphrase only if the file has one. */
export function decryptionOf(io: Terminal, name: string, options: AgeOptions): Decryption {
  return new Decryption(name, async (header) => {
    if (Buffer.from(header.subarray(0, 64)).includes("\n-> scrypt ")) {
      return unwrapWithPassphrase(header, io, options);
    }
    if (options.identity === undefined) {
      throw new CoterieError("BAD_PASSPHRASE", `${name} is encrypted to an age key`, {
        hint: "name the key file with --identity FILE",
      });
    }
    return unwrapWithKeys(header, io, options.identity);
  });
}

async function unwrapWithPassphrase(
  header: Uint8Array,
  io: Terminal,
  { passphraseFile }: AgeOptions,
): Promise<Uint8Array> {
  const given =
    passphraseFile === undefined
      ? await readHiddenLine(io, "Passphrase of the encrypted file: ")
      : await readPassphraseFile(passphraseFile, io);
  const [line] = given.line.split("\r");
  if (!line) {
    throw new CoterieError("BAD_PASSPHRASE", "no passphrase was given for the encrypted file", {
      hint: "enter it on a terminal, or put it on the first line of the --passphrase-file",
    });
  }
  const decrypter = new (await import("age-encryption")).Decrypter();
  // In 0.3.0, a passphrase from stdin kept its byte order mark.
  for (const reading of new Set([bareLine(line), line])) decrypter.addPassphrase(reading);
  const fileKey = await decrypter.decryptHeader(header);
  const flaw = passphraseFlaw(given);
  if (flaw !== undefined) {
    io.stderr.write(
      `warning: the passphrase ${flaw.reason}. Others may be able to open this file: write it again with a new passphrase.\n`,
    );
  }
  return fileKey;
}

/** A line that is no usable key, such as a plugin's, matters only if no other key fits. */
async function unwrapWithKeys(
  header: Uint8Array,
  io: Terminal,
  paths: readonly string[],
): Promise<Uint8Array> {
  const decrypter = new (await import("age-encryption")).Decrypter();
  let unusable: CoterieError | undefined;
  for (const path of paths) {
    const problem = addIdentities(decrypter, path, await readKeyLines(path, io));
    unusable ??= problem;
  }
  return decrypter.decryptHeader(header).catch((error: unknown) => {
    throw isWrongKey(error) ? (unusable ?? error) : error;
  });
}

function isWrongKey(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith("no identity matched");
}

/** Adds the usable keys of a file, and returns its first problem. */
function addIdentities(
  decrypter: Decrypter,
  path: string,
  lines: readonly string[],
): CoterieError | undefined {
  const problem = (
    why: string,
    hint = "it needs a line that begins with AGE-SECRET-KEY-, as age-keygen writes it",
  ): CoterieError => new CoterieError("BAD_PASSPHRASE", `${path} ${why}`, { hint });
  if (isEncrypted(lines[0] ?? ""))
    return problem("is itself encrypted", "pipe it from `age -d` into --identity -");
  const keys = keysIn(lines);
  if (keys.length === 0) return problem("has no key");
  let first: CoterieError | undefined;
  for (const { key, line } of keys) {
    try {
      decrypter.addIdentity(key);
    } catch {
      // The library's message would quote the key.
      first ??= key.startsWith("AGE-PLUGIN-")
        ? problem(
            `has a plugin's key on line ${line}, and no other key fits`,
            "plugins are not supported; decrypt the file with `age -d` first",
          )
        : problem(`has no valid age secret key on line ${line}`);
    }
  }
  return first;
}

/** The library decodes armor only in memory. Whatever is wrong with it makes the decryption fail. */
async function* withoutArmor(chunks: Chunks): Chunks {
  let rest = "";
  for await (const chunk of chunks) {
    const text = rest + Buffer.from(chunk).toString("latin1");
    const end = text.length > headerBytesMax ? text.length : text.lastIndexOf("\n") + 1;
    rest = text.slice(end);
    yield Buffer.from(text.slice(0, end).replaceAll(/-----[A-Z ]+-----/g, ""), "base64");
  }
}
