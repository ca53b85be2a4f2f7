/**
 * Statements about the members of the network, as entries of namespace `roster`. The key is the statement's hash, so nobody
 * can overwrite one, and entries without a valid statement are refused. They prove themselves: unlike all other entries, they
 * are accepted from any author, since they are what makes a key an author.
 */
import { CoterieError } from "../../core/errors.ts";
import { decodeValue, encodeValue } from "../../core/value.ts";
import { decodeStatement, type Statement, statementHash } from "../../trust/statement.ts";
import { type Entry, mergeClasses } from "./entry.ts";

export const rosterNamespace = "roster";
export const registerType = "register";

export function statementEntry({ encoded, hash }: Statement): Entry {
  return {
    class: mergeClasses.lastWriterWins,
    type: registerType,
    key: hash.toHex(),
    body: encodeValue({ kind: "bytes", bytes: encoded }),
  };
}

/** Returns why an entry of namespace `roster` is not valid, if so. */
export function statementProblem(network: Uint8Array, entry: Entry): string | undefined {
  const encoded = encodedStatement(entry);
  if (encoded === undefined) return "not a statement under its hash";
  try {
    decodeStatement(encoded, network);
    return undefined;
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return error.message;
    throw error;
  }
}

function encodedStatement({ class: entryClass, type, key, body }: Entry): Uint8Array | undefined {
  if (entryClass !== mergeClasses.lastWriterWins || type !== registerType) return undefined;
  if (body === undefined || body[0] !== 0) return undefined;
  const { bytes } = decodeValue(body);
  return statementHash(bytes).toHex() === key ? bytes : undefined;
}

/** Decodes the statement in an accepted entry. */
export function acceptedStatement(network: Uint8Array, entry: Entry): Statement {
  return decodeStatement(encodedStatement(entry)!, network, { isVerified: true });
}
