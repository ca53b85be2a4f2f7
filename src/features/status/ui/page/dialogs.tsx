/** Forms in modal dialogs, and the notice that tells how an action went. They outlast the rows whose buttons opened them. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { toCoterieError } from "../../../../core/errors.ts";
import { type Problem, problemOf, refresh } from "../../../../pages/shared/use-request.ts";
import type { Form, Question } from "./actions.ts";
import { discardQuestion, Modal } from "./modal.tsx";
import { Button, Failure } from "./parts.tsx";

type Notice = Problem & { readonly text?: string };

let showForm: (change: (open: Form | undefined) => Form | undefined) => void;
let showNotice: (notice: Notice) => void;

/** A form that took long to load does not replace one that the user has opened since. */
export function openForm(form: Form): void {
  showNotice({});
  showForm((open) => open ?? form);
}

/** Runs an action that needs no question. It returns a notice, or a dialog to open. */
export async function act(run: () => Promise<string | Form>, meanwhile = ""): Promise<void> {
  showNotice({ text: meanwhile });
  try {
    finish(await run());
  } catch (error) {
    showNotice(problemOf(error));
  }
}

function finish(result: string | Form): void {
  if (typeof result === "string") showNotice({ text: result });
  else openForm(result);
  refresh();
}

export function Dialogs({ view }: { readonly view: string }): JSX.Element {
  const [form, setForm] = useState<Form>();
  const [notice, setNotice] = useState<Notice>({});
  [showForm, showNotice] = [setForm, setNotice];
  useLayoutEffect(() => setNotice({}), [view]);
  const isShown = Boolean(notice.text || notice.problem);
  return (
    <>
      {form !== undefined && <FormDialog key={form.title} {...form} />}
      <div class={isShown ? "notice" : ""}>
        <div role="status">{notice.text}</div>
        <Failure {...notice} />
        {isShown && <Button text="Dismiss" act={() => setNotice({})} />}
      </div>
    </>
  );
}

/** In `checking`, nothing has been sent that writes. */
type Progress = Problem & { readonly phase?: "checking" | "sent" };

function FormDialog({ title, body, action: first }: Form): JSX.Element {
  const form = useRef<HTMLFormElement>(null);
  const cancelButton = useRef<HTMLButtonElement>(null);
  const initialText = useRef("");
  const [cancelled] = useState(() => new AbortController());
  const [{ phase, ...failure }, setProgress] = useState<Progress>({});
  // Cancel can be pressed after a write is sent and before the dialog is rendered again.
  const isSent = useRef(false);
  const [question, setQuestion] = useState<Question>();
  const action = question?.action ?? first;
  const isStoppable = action?.button.isStoppable === true;
  const hasUnsaved = (): boolean => typedText(form.current!) !== initialText.current;
  useLayoutEffect(() => void (initialText.current = typedText(form.current!)), []);

  const close = (result?: string | Form): void => {
    cancelled.abort();
    showForm(() => undefined);
    if (result !== undefined) finish(result);
  };
  const cancel = (): void => {
    if (isSent.current) {
      if (isStoppable) close("Stopped. What was already written stays.");
    } else if (!hasUnsaved() || confirm(discardQuestion)) close();
  };
  const onSend = (): void => {
    isSent.current = true;
    setProgress({ phase: "sent" });
  };
  const submit = async (): Promise<void> => {
    if (action === undefined || phase !== undefined) return;
    const data = new FormData(form.current!);
    const fields = (name: string): string => (data.get(name) as string) ?? "";
    setProgress({ phase: "checking" });
    try {
      const outcome = await action.submit(fields, cancelled.signal, onSend);
      if (cancelled.signal.aborted) return;
      if (typeof outcome === "string" || "title" in outcome) return close(outcome);
      setQuestion(outcome);
      // A second Enter must not answer the question unread.
      cancelButton.current?.focus();
      setProgress({});
    } catch (error) {
      const isChanged = toCoterieError(error).code === "CHANGED";
      const hint = "close this dialog, and look at it again";
      setProgress({ ...problemOf(error), ...(isChanged && { hint }) });
      if (isChanged) refresh();
    } finally {
      isSent.current = false;
    }
  };
  const cancelText = phase === "sent" && isStoppable ? "Stop" : "Cancel";
  return (
    <Modal class="form" labelledBy="form-title" onEscape={cancel} hasUnsaved={hasUnsaved}>
      <form
        ref={form}
        data-action={action?.name}
        onSubmit={(event) => {
          event.preventDefault();
          void submit();
        }}
      >
        <h2 id="form-title">{title}</h2>
        {body}
        {question?.note}
        <Failure {...failure} />
        <div class="actions">
          <button
            ref={cancelButton}
            type="button"
            aria-disabled={phase === "sent" && !isStoppable}
            onClick={cancel}
          >
            {action === undefined ? "Close" : cancelText}
          </button>
          {action !== undefined && (
            <button
              class={action.button.isDestructive ? "danger" : "primary"}
              aria-disabled={phase !== undefined}
              // The second click of a double click must not answer a question that the first has raised.
              onClick={(event) => event.detail > 1 && event.preventDefault()}
            >
              {phase === undefined ? action.button.text : "Working..."}
            </button>
          )}
        </div>
      </form>
    </Modal>
  );
}

function typedText(form: HTMLFormElement): string {
  const fields = form.querySelectorAll<HTMLInputElement>("input:not([type]), textarea");
  return JSON.stringify(Array.from(fields, ({ value }) => value));
}
