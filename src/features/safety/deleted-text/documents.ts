/** The command line's requests for documents that carry deleted text: it finds them, and replaces them by fresh copies. */
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanCount } from "../../../cli/format.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { systemClock } from "../../../host/system.ts";

export type DocumentName = { readonly namespace: string; readonly key: string };

/** Copies that are requested together share a flush of the disk. */
const copiesAtOnce = 16;

export const documentText = ({ namespace, key }: DocumentName): string =>
  `${JSON.stringify(key)} in ${namespace}`;

/** Yields the documents that carry deleted text. Throws `TIMEOUT` at `untilMs` of the monotonic clock. */
export async function* withDeletedText(
  { client }: CommandContext,
  namespace: string,
  untilMs?: number,
): AsyncGenerator<DocumentName> {
  for (let after: string | null | undefined; after !== null;) {
    const limit =
      untilMs === undefined ? undefined : { timeoutMs: untilMs - systemClock.monotonicMs() };
    if (limit && limit.timeoutMs < 1) throw new CoterieError("TIMEOUT", "the search took too long");
    const page: { keys: string[]; next: string | null } = await client.request(
      "GET /v1/erasures/{ns}/documents",
      { ns: namespace, query: after === undefined ? {} : { after }, ...limit },
    );
    yield* page.keys.map((key) => ({ namespace, key }));
    after = page.next;
  }
}

/** Resolves with the documents that needed a copy. It tries all of them before it throws the first error, which names its document. */
export async function refreshDocuments(
  { client, io }: CommandContext,
  documents: readonly DocumentName[],
): Promise<DocumentName[]> {
  const line = new ProgressLine(io.stderr);
  const copied = new Set<DocumentName>();
  const failures: { document: DocumentName; error: CoterieError }[] = [];
  const queue = documents.entries();
  const work = async (): Promise<void> => {
    for (const [at, document] of queue) {
      line.show(() => escapeText(`[${at}/${documents.length}] copying ${documentText(document)}`));
      const target = { ns: document.namespace, key: document.key };
      await client.request("POST /v1/doc/{ns}/{key}/refresh", target).then(
        ({ stamp }) => stamp !== null && copied.add(document),
        (error: unknown) => failures.push({ document, error: toCoterieError(error) }),
      );
    }
  };
  await Promise.all(Array.from({ length: copiesAtOnce }, work));
  line.clear();
  if (failures.length === 0) return documents.filter((each) => copied.has(each));
  const { document, error } = failures[0]!;
  const more = failures.length > 1 ? ` and ${humanCount(failures.length - 1)} more` : "";
  const message = `no fresh copy was made of ${documentText(document)}${more}: ${error.message}`;
  throw new CoterieError(error.code, message, {
    ...(error.hint && { hint: error.hint }),
    cause: error,
  });
}
