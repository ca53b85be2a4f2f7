/** Reads the statements in a store. Apart from statements.ts, which the validation of bundles needs. */
import type { StoreReader } from "../../core/ports.ts";
import type { Statement } from "../../trust/statement.ts";
import { decodeEntry, mergeClasses } from "../format/entry.ts";
import { liveEntriesBetween } from "./live-entries.ts";
import { rosterNamespace, registerType, acceptedStatement } from "../format/statements.ts";
import { prefixEnd, typePrefix } from "./tables.ts";

export function* storedStatements(store: StoreReader, network: Uint8Array): Generator<Statement> {
  const prefix = typePrefix(rosterNamespace, mergeClasses.lastWriterWins, registerType);
  const range = { from: prefix, to: prefixEnd(prefix) };
  const registers = {
    namespace: rosterNamespace,
    class: mergeClasses.lastWriterWins,
    type: registerType,
  };
  for (const { encoded } of liveEntriesBetween(store, registers, range)) {
    yield acceptedStatement(network, decodeEntry(encoded));
  }
}
