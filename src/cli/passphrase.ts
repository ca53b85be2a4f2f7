/**
 * Recognizes passphrases that lost their secret on the way in: by decoding, or because only the
 * first line of a file counts. They still open what they encrypted, but encrypt nothing new.
 * How strong a passphrase is remains the user's choice.
 */
import { CoterieError } from "../core/errors.ts";
import { bareLine } from "../core/text-file.ts";
import { type FirstLine, readHiddenLine } from "./input.ts";
import type { Io } from "./output.ts";

type Flaw = { readonly reason: string; readonly hint: string };

/** Public keys, and the lines that key files begin with. */
const publicLines: readonly RegExp[] = [
  /^-{4,} ?BEGIN /, // PEM, OpenSSH, OpenPGP, RFC 4716
  /^(?:Bag Attributes|Key Attributes|Certificate:$|(?:RSA )?Private-Key: \(|subject= ?\/?[A-Z]+ ?=)/,
  /^#\s*(?:created|public key|recipient|serial): /i, // age-keygen and its plugins
  /^(?:Public key: )?age1[a-z\d]{58,}$/,
  /(?:^|\s)(?:ssh|ecdsa|sk)-\S+ AAAA/,
  /^(?:PuTTY-User-Key-File-\d|untrusted comment|Private-key-format|apiVersion): /,
  /^(?:age-encryption\.org\/|\$ANSIBLE_VAULT;|\/key\/swarm\/psk\/|<\?xml |%PDF-\d|\{\\rtf1)/,
];

/** Lines that introduce the text below them. Alone in a file, they may be passphrases. */
const headings: readonly RegExp[] = [
  /^(?:#+|\/\/|\/\*+|;+)\s|^#!\//, // a comment
  /^[-#=*/;[{(\s]+$|\s\{$|^\{\s*".*[,{[]$/, // a rule, or the start of JSON, YAML or a block
  /^\[[a-z][\w .-]*\]$|^<[a-z!][^>]*>$/i, // an INI section or a tag
  /\b(?:pass(?:word|phrase)|key|secret)s?\b.*:$/i, // a label
  /^(?=.*,)(?:[\w" ]+,)*"?(?:login_)?password"?(?:,[\w" ]+)*$/i, // a password manager's CSV
  /^Created: \d{8}T\d{6}$/, // GnuPG
];

const control = /[^\P{Cc}\t\n\r\f]/u;
const replacement = "\ufffd";
/** Random bytes can begin with a few letters and a line end. */
const accidentalCharsMax = 3;

/** The reason completes "the passphrase …", and never quotes it. */
export function passphraseFlaw({ line, below }: FirstLine): Flaw | undefined {
  const text = line.trim();
  if (control.test(text) || text.includes(replacement) || isBinary(text, below)) {
    return {
      reason: "is not UTF-8 text, so part of it is lost",
      hint: "save or enter it as UTF-8; encode a binary key as base64",
    };
  }
  // Windows PowerShell pipes every letter outside ASCII as a question mark.
  if (text.includes("???") && 2 * text.replaceAll("?", "").length < text.length) {
    return {
      reason: "is mostly question marks, as if an encoding had replaced its letters",
      hint: "enter it on a terminal, or save it as UTF-8",
    };
  }
  const patterns = below.trim() === "" ? publicLines : [...publicLines, ...headings];
  if (text !== "" && !patterns.some((pattern) => pattern.test(text))) return undefined;
  return {
    reason: `is only the first line, which is ${text === "" ? "blank" : "a header, a comment or a public key"}`,
    hint: "put the secret itself on the first line; backups and exports take age keys with --recipient",
  };
}

/** Notes may be in any encoding, and may have a terminal's colours or DOS's end-of-file mark. */
function isBinary(line: string, below: string): boolean {
  if (line.length <= accidentalCharsMax && below.includes(replacement)) return true;
  const notes = below.replaceAll("\x1b[", "").replaceAll("\x1a", "");
  // PowerShell appends UTF-16 to any file, so NUL bytes alone prove nothing.
  return notes.includes("\0\0\0") || control.test(notes.replaceAll("\0", ""));
}

/** Returns the passphrase to encrypt with. Throws `BAD_PASSPHRASE` if it is empty or has a flaw. */
export function checkNewPassphrase(given: FirstLine): string {
  const passphrase = bareLine(given.line);
  if (passphrase === "") {
    throw new CoterieError("BAD_PASSPHRASE", "the new passphrase is empty", {
      hint: "enter it on a terminal, or put it on the first line of the input",
    });
  }
  const below = given.line.replace(/^[^\r]*/, "") + given.below;
  const flaw = passphraseFlaw({ line: passphrase, below });
  if (flaw === undefined) return passphrase;
  throw new CoterieError("BAD_PASSPHRASE", `the passphrase ${flaw.reason}`, { hint: flaw.hint });
}

/** Reads stdin, or asks twice on a terminal. Throws `BAD_PASSPHRASE`. */
export async function askNewPassphrase(
  io: Pick<Io, "stdin" | "stderr">,
  prompt: string,
): Promise<string> {
  const given = await readHiddenLine(io, prompt);
  const passphrase = checkNewPassphrase(given);
  if (io.stdin.isTTY === true && (await readHiddenLine(io, "Again: ")).line !== given.line) {
    throw new CoterieError("BAD_PASSPHRASE", "the two passphrases differ; nothing was changed");
  }
  return passphrase;
}
