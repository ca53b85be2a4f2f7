/**
 * What dialogs do. An action can write only through the client that it is given, which enforces two rules:
 *
 * 1. A write that replaces or removes data carries the etag of what the dialog showed, so the daemon refuses it after a change.
 * 2. Nothing is sent once the dialog is cancelled, and the dialog learns when it is too late to cancel.
 */
import type { ComponentChildren } from "preact";
import type { Client, Named } from "../../../../api/client/client.ts";
import type { RawInput, UntypedClient } from "../../../../api/client/request.ts";
import type { ConditionalRoute, UnconditionalRoute } from "../page-routes.ts";
import { directClient, type Routes } from "./client.ts";

/** The text of a field of the form, by its name; empty for a checkbox that is not checked. */
export type Fields = (name: string) => string;

export type Form = {
  readonly title: string;
  readonly body: ComponentChildren;
  /** Without one, the dialog only informs. */
  readonly action?: Action;
};

/** Keeps the dialog open with what was typed, shows more, and asks again. */
export type Question = { readonly note: ComponentChildren; readonly action: Action };

/** A notice, the next dialog, or a question. */
export type Outcome = string | Form | Question;

type Writer<Name> = Pick<Client<Named<Routes, Name>>, "request" | "stream">;

export type Submission<Name = ConditionalRoute> = {
  readonly fields: Fields;
  /** Aborts when the user cancels or stops. */
  readonly signal: AbortSignal;
  readonly write: Writer<Name>;
};

type Button = {
  readonly text: string;
  readonly isDestructive?: boolean;
  /** True if the write can take long. The user can then stop it part way. */
  readonly isStoppable?: boolean;
};
export type Definition<Name> = Button & {
  readonly run: (submission: Submission<Name>) => Promise<Outcome>;
};

export class Action {
  /** Identifies the action in the test that changes the data behind every dialog. */
  readonly name: string;
  readonly button: Button;
  readonly #etag: string | undefined;
  readonly #run: Definition<never>["run"];

  /** Replaces or removes data. `etag` is that of the data which the dialog shows, and must not be read after it. */
  static conditional(name: string, etag: string, definition: Definition<ConditionalRoute>): Action {
    return new Action(name, etag, definition);
  }

  /** Writes through routes that take no etag, since they replace nothing or refuse by themselves. */
  static unconditional(name: string, definition: Definition<UnconditionalRoute>): Action {
    return new Action(name, undefined, definition);
  }

  private constructor(
    name: string,
    etag: string | undefined,
    { run, ...button }: Definition<never>,
  ) {
    this.name = name;
    this.button = button;
    this.#etag = etag;
    this.#run = run;
  }

  /** Calls `onSend` just before each write. */
  submit(fields: Fields, signal: AbortSignal, onSend: () => void): Promise<Outcome> {
    const direct = directClient as UntypedClient;
    const prepare = (input: RawInput = {}): RawInput => {
      signal.throwIfAborted();
      onSend();
      return { ...input, signal, query: { ...input.query, ifMatch: this.#etag } };
    };
    const write: Pick<UntypedClient, "request" | "stream"> = {
      request: (route, input) => direct.request(route, prepare(input)),
      stream: (route, input) => direct.stream(route, prepare(input)),
    };
    return this.#run({ fields, signal, write: write as Writer<never> });
  }
}
