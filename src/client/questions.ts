/** Asks members questions, and answers theirs. Runs in browsers too. */
import { refusal } from "../api/client/check-options.ts";
import { isBlob, readBlob } from "../api/plain-value.ts";
import { CoterieError, isErrorCode, toCoterieError } from "../core/errors.ts";
import type { EventMessage } from "../features/network/events/routes.ts";
import type { MembersQuery } from "../features/network/members/routes.ts";
import type { AuthorNameOf } from "./author-name.ts";
import type { Client, Member } from "./client.ts";
import type { MemberFilter } from "./follow-members.ts";
import { messageBody, readMessageValue } from "./message-value.ts";
import { reconnecting, withOpening } from "./reconnecting.ts";

export type AskOptions = MemberFilter & {
  readonly signal?: AbortSignal;
  /** How long members have to answer: 5 seconds by default, and at most 10 minutes. */
  readonly timeoutMs?: number;
};

/**
 * One member's answer, or why there is none:
 * - `NOT_FOUND`: it has no handler.
 * - `INTERNAL`: its handler failed.
 * - `ABORTED`: its handler ended before it answered.
 * - `TIMEOUT`: it was silent until the deadline.
 * - `UNREACHABLE`: it is down, or cannot be reached.
 * - `OVERLOADED`: its handler has too many unanswered questions.
 * - `NO_ROUTE`: it runs a version without questions.
 */
export type Answer<Value = unknown> =
  | { readonly member: Member; readonly value: Value; readonly error?: undefined }
  | { readonly member: Member; readonly value?: undefined; readonly error: CoterieError };

export type Question<Value = unknown> = {
  readonly value: Value;
  /** The peer id of the member that asks. */
  readonly author: string;
  /** That member's name, which need not be unique. Missing if this node does not know it yet. */
  readonly authorName?: string;
  /** Aborts when nobody waits for the answer any more. */
  readonly signal: AbortSignal;
};

export type QuestionHandler<Asked = unknown, Value = unknown> = (
  question: Question<Asked>,
) => Value | Promise<Value>;

/** A registered handler. Disposing of it is the same as `stop`. */
export type Answering = AsyncDisposable & {
  /** Removes the handler, and aborts the signals of its open questions. */
  stop(): Promise<void>;
  /** Resolves once the handler is removed. Rejects if a restarted daemon refuses it, as after a downgrade. */
  readonly ended: Promise<void>;
};

export async function* askMembers<Value>(
  client: Client,
  topic: string,
  value: unknown,
  { signal, ...query }: AskOptions,
): AsyncGenerator<Answer<Value>, void> {
  const answers = client.stream("POST /v1/questions/{topic}", {
    topic,
    query: query as MembersQuery,
    ...(await bodyOf(value, topic)),
    ...(signal && { signal }),
  });
  for await (const { member, answer, error } of answers) {
    if (answer) yield { member, value: readMessageValue(answer) as Value };
    else {
      const code = isErrorCode(error!.code) ? error!.code : "INTERNAL";
      yield { member, error: new CoterieError(code, error!.message) };
    }
  }
}

type Registration = {
  readonly client: Client;
  readonly nameOf: AuthorNameOf;
  readonly topic: string;
  readonly handler: QuestionHandler<never>;
};

/** Resolves once the daemon has the handler. Either signal removes it. */
export async function startAnswering(
  registration: Registration,
  given: AbortSignal | undefined,
  closed: AbortSignal | undefined,
): Promise<Answering> {
  if (typeof registration.handler !== "function")
    throw refusal("answer", "a handler that is not a function", "call answer(name, handler)");
  const stopped = new AbortController();
  const ends = AbortSignal.any(
    [stopped.signal, given, closed].filter((each) => each !== undefined),
  );
  const openings = reconnecting(
    (signal) => ({ read: () => serve(registration, signal), isProgress: () => true }),
    undefined,
    ends,
  );
  if ((await openings.next()).done)
    throw new CoterieError("ABORTED", "the handler was stopped before it was registered");
  const ended = (async (): Promise<void> => {
    while (!(await openings.next()).done);
  })();
  const stop = async (): Promise<void> => {
    stopped.abort();
    await Promise.allSettled([ended]);
  };
  return { ended, stop, [Symbol.asyncDispose]: stop };
}

/** Yields once the daemon has the handler, and then answers questions until the connection ends. */
async function* serve(registration: Registration, signal: AbortSignal): AsyncGenerator<"open"> {
  const { client, topic } = registration;
  const open = new Map<string, AbortController>();
  const unwanted = new CoterieError("ABORTED", "nobody waits for the answer any more");
  const events = withOpening(
    (input) => client.stream("GET /v1/questions/{topic}", { ...input, topic }),
    signal,
  );
  try {
    for await (const event of events) {
      if (event === "open") yield event;
      else if (event.question === undefined) open.get(event.id)?.abort(unwanted);
      else {
        const { id, question } = event;
        const work = new AbortController();
        open.set(id, work);
        void respond(registration, id, question, work.signal).finally(() => open.delete(id));
        work.signal.addEventListener("abort", () => open.delete(id)); // The handler may never return.
      }
    }
  } finally {
    for (const work of open.values()) work.abort(unwanted);
  }
}

/** Never rejects: the asker learns of each failure, if only by its deadline. */
async function respond(
  { client, nameOf, topic, handler }: Registration,
  id: string,
  question: EventMessage,
  signal: AbortSignal,
): Promise<void> {
  try {
    const { author } = question;
    const name = await nameOf(author, { signal });
    const value = readMessageValue(question) as never;
    const body = await bodyOf(await handler({ value, author, ...name, signal }), topic);
    await client.request("POST /v1/answers/{id}", { id, ...body, signal });
  } catch (thrown) {
    const json = { message: toCoterieError(thrown).message.slice(0, 1_000).toWellFormed() };
    await Promise.allSettled([client.request("POST /v1/answers/{id}/error", { id, json, signal })]);
  }
}

/** Undefined travels as null, so that a handler need not return anything. */
async function bodyOf(value: unknown, topic: string): Promise<ReturnType<typeof messageBody>> {
  return messageBody(isBlob(value) ? await readBlob(value) : (value ?? null), topic);
}
