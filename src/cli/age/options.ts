/** The options of commands that write or read files encrypted with age (https://age-encryption.org/v1). */
import { CoterieError } from "../../core/errors.ts";
import { decodeTextFile } from "../../core/text-file.ts";
import type { Command } from "../command.ts";
import { type FirstLine, readChunks, readInput } from "../input.ts";
import { collectOption } from "../options.ts";
import type { Io } from "../output.ts";

export type AgeOptions = {
  readonly recipient?: readonly string[];
  readonly recipientsFile?: readonly string[];
  readonly encrypt?: boolean;
  readonly identity?: readonly string[];
  readonly passphraseFile?: string;
};

export type Terminal = Pick<Io, "stdin" | "stderr">;

const keyFileBytesMax = 1024 * 1024;

export function withEncryptOptions(command: Command): Command {
  return command
    .option("--recipient <key>", "encrypt to this age public key; repeatable", collectOption)
    .option(
      "--recipients-file <file>",
      "encrypt to the keys in this file; repeatable",
      collectOption,
    )
    .option("--encrypt", "encrypt with a passphrase");
}

export function withDecryptOptions(command: Command): Command {
  return command
    .option("--identity <file>", "decrypt with this age key file; repeatable", collectOption)
    .option("--passphrase-file <file>", "read the encrypted file's passphrase from here");
}

export function asksToEncrypt({ recipient, recipientsFile, encrypt }: AgeOptions): boolean {
  return Boolean(recipient ?? recipientsFile ?? encrypt);
}

/** Throws `USAGE`, rather than write plaintext when a key was given. */
export function refuseUnusedKeys({ identity, passphraseFile, encrypt }: AgeOptions): void {
  if (identity === undefined && (passphraseFile === undefined || encrypt)) return;
  const option = identity === undefined ? "--passphrase-file" : "--identity";
  throw new CoterieError("USAGE", `${option} does not encrypt`, {
    hint: "use --recipient with a public key, or --encrypt for a passphrase",
  });
}

export async function readKeyLines(path: string, { stdin }: Terminal): Promise<string[]> {
  const bytes = await readInput(readChunks(path, stdin), keyFileBytesMax, "a key file");
  return decodeTextFile(bytes).split(/\r\n?|\n/);
}

/** The lines of a key file that are neither blank nor comments, with their numbers. */
export function keysIn(lines: readonly string[]): { key: string; line: number }[] {
  return lines
    .map((text, at) => ({ key: text.trim(), line: at + 1 }))
    .filter(({ key }) => key !== "" && !key.startsWith("#"));
}

export async function readPassphraseFile(path: string, io: Terminal): Promise<FirstLine> {
  const [line = "", ...below] = await readKeyLines(path, io);
  return { line, below: below.join("\n") };
}
