/** Tells a missing key from one that was read as the wrong type. Runs in browsers too. */
import type { CallOptions } from "../api/client/client.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import { namesakeHint, readableTypes } from "../features/data/kv/type-words.ts";

export type GetOptions = CallOptions & {
  /** Returns undefined even if another type has the key, for programs that give one key to several types. */
  readonly ignoreOtherTypes?: boolean;
};

const readers: Readonly<Record<(typeof readableTypes)[number], string>> = {
  register: "get",
  record: "getRecord",
  counter: "getCounter",
  log: "readLog",
  set: "listElements",
};

/** Resolves with undefined for a missing key. Throws `CONFLICT` if only another type has it. */
export async function readOfType<Found>(
  key: string,
  { ignoreOtherTypes = false, ...options }: GetOptions,
  read: (options: CallOptions) => Promise<Found>,
): Promise<Found | undefined> {
  try {
    return await read(options);
  } catch (error) {
    const { code, message, hint } = toCoterieError(error);
    if (code !== "NOT_FOUND") throw error;
    const other = readableTypes.find((type) => hint === namesakeHint(type));
    if (other === undefined || ignoreOtherTypes) return undefined;
    throw new CoterieError("CONFLICT", `${JSON.stringify(key)}: ${message}, but ${hint}`, {
      hint: `read it with ${readers[other]}; if several types share the key, pass ignoreOtherTypes: true`,
    });
  }
}
