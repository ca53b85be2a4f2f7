/**
 * Statements by the key that they are about, so that a change is evaluated without the rest of the roster. What `evaluate`
 * decides about a key depends only on the statements about it and, in turn, on those about their issuers and invitations.
 * Keys are as `bytesKey` has them.
 */
import { bytesKey } from "../core/codec.ts";
import type { Statement } from "./statement.ts";

export class StatementIndex {
  readonly #bySubject = new Map<string, Statement[]>();
  /** The subjects of statements, by the key of the issuer or invitation. */
  readonly #dependents = new Map<string, Set<string>>();

  add(statement: Statement): void {
    const subject = bytesKey(statement.subject);
    this.#bySubject.getOrInsert(subject, []).push(statement);
    for (const key of dependenciesOf(statement)) {
      this.#dependents.getOrInsert(key, new Set()).add(subject);
    }
  }

  about(key: string): readonly Statement[] {
    return this.#bySubject.get(key) ?? [];
  }

  /** The keys whose standing these statements can change. */
  affectedBy(statements: readonly Statement[]): Set<string> {
    const keys = new Set(statements.map(({ subject }) => bytesKey(subject)));
    for (const key of keys) for (const other of this.#dependents.get(key) ?? []) keys.add(other);
    return keys;
  }

  /** All statements that decide about these keys, if `added` were known too. */
  *deciding(subjects: Iterable<string>, added: readonly Statement[] = []): Generator<Statement> {
    const keys = new Set([...subjects, ...added.flatMap(dependenciesOf)]);
    for (const key of keys) {
      for (const statement of this.about(key)) {
        yield statement;
        for (const other of dependenciesOf(statement)) keys.add(other);
      }
    }
    yield* added;
  }
}

function dependenciesOf(statement: Statement): string[] {
  const issuer = bytesKey(statement.issuer);
  const invitation = statement.kind === "grant" ? statement.invitation : undefined;
  return invitation === undefined ? [issuer] : [issuer, bytesKey(invitation)];
}
