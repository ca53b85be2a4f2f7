import type { Encrypter } from "age-encryption";
import { CoterieError } from "../../core/errors.ts";
import { type AgeOptions, keysIn, readKeyLines, type Terminal } from "./options.ts";

const keyHint = "a public key begins with age1; print it with: age-keygen -y KEY_FILE";

/** Adds the public keys that the options name, and returns them. Throws `USAGE`. */
export async function addRecipients(
  encrypter: Encrypter,
  io: Terminal,
  { recipient = [], recipientsFile = [] }: AgeOptions,
): Promise<string[]> {
  const keys = recipient.map((key) => key.trim());
  for (const key of keys) {
    add(encrypter, key, "a --recipient", `${keyHint}; a file of them needs --recipients-file`);
  }
  for (const path of recipientsFile) {
    const found = keysIn(await readKeyLines(path, io));
    if (found.length === 0)
      throw new CoterieError("USAGE", `${path} has no key`, { hint: keyHint });
    for (const { key, line } of found) {
      add(encrypter, key, `line ${line} of ${path}`, keyHint);
      keys.push(key);
    }
  }
  if (keys.some(isPostQuantum) && !keys.every(isPostQuantum)) {
    throw new CoterieError(
      "USAGE",
      "a classic key would undo the protection of a post-quantum key",
      {
        hint: "give only post-quantum keys, which begin with age1pq1, or only classic ones",
      },
    );
  }
  return keys;
}

export function isPostQuantum(key: string): boolean {
  return /^age1(?:tag)?pq1/.test(key);
}

/** The error does not quote the key, since it may be a secret one. */
function add(encrypter: Encrypter, key: string, source: string, hint: string): void {
  try {
    encrypter.addRecipient(key);
  } catch {
    const what = key.startsWith("ssh-")
      ? "an SSH key, which is not supported"
      : "not a valid age public key";
    throw new CoterieError("USAGE", `${source} is ${what}`, { hint });
  }
}
