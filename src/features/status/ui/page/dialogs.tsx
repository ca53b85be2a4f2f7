/** Forms in modal dialogs, and the notice that tells how an action went. They outlast the rows whose buttons opened them. */
import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Problem, problemOf, refresh } from "../../../../pages/shared/use-request.ts";
import { Button, Failure } from "./parts.tsx";

/** The text of a field of the form, by its name; empty for a checkbox that is not checked. */
export type Fields = (name: string) => string;

export type Form = {
  readonly title: string;
  readonly body: ComponentChildren;
  /** Without one, the dialog only informs. */
  readonly action?: {
    readonly text: string;
    readonly isDestructive?: boolean;
    /** Returns a notice, or the next dialog. The signal aborts when the dialog is closed. */
    readonly run: (fields: Fields, signal: AbortSignal) => Promise<string | Form>;
  };
};

type Notice = Problem & { readonly text?: string };

let showForm: (form: Form | undefined) => void;
let showNotice: (notice: Notice) => void;

export function openForm(form: Form): void {
  showNotice({});
  showForm(form);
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

function FormDialog({ title, body, action }: Form): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [closed] = useState(() => new AbortController());
  const [state, setState] = useState<Problem & { readonly isBusy?: boolean }>({});
  useLayoutEffect(() => {
    dialog.current?.showModal();
    return () => closed.abort();
  }, []);
  const close = (): void => {
    dialog.current?.close(); // returns the focus to the button that opened it
    showForm(undefined);
  };
  const submit = async (form: HTMLFormElement): Promise<void> => {
    if (action === undefined || state.isBusy) return;
    const data = new FormData(form);
    setState({ isBusy: true });
    try {
      const result = await action.run((name) => (data.get(name) as string) ?? "", closed.signal);
      if (!closed.signal.aborted) close();
      finish(result);
    } catch (error) {
      setState(problemOf(error));
    }
  };
  return (
    <dialog ref={dialog} class="form" aria-labelledby="form-title" onCancel={close}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h2 id="form-title">{title}</h2>
        {body}
        <Failure {...state} />
        <div class="actions">
          <Button text={action === undefined ? "Close" : "Cancel"} act={close} />
          {action !== undefined && (
            <button
              class={action.isDestructive ? "danger" : "primary"}
              aria-disabled={state.isBusy}
            >
              {state.isBusy ? "Working..." : action.text}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

type FieldProps = {
  readonly label: string;
  readonly name: string;
  readonly value?: string | undefined;
};
const plainText = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;

export function TextField(props: FieldProps & { readonly isOptional?: boolean }): JSX.Element {
  const { label, name, value, isOptional } = props;
  return (
    <label>
      {label}
      <input name={name} defaultValue={value} required={!isOptional} {...plainText} />
    </label>
  );
}

export function LinesField({ label, name, value }: FieldProps): JSX.Element {
  return (
    <label>
      {label}
      <textarea name={name} defaultValue={value} rows={5} {...plainText} />
    </label>
  );
}

export type Choice = readonly [value: string, text: string];

export function ChoiceField(
  props: FieldProps & { readonly choices: readonly Choice[] },
): JSX.Element {
  const select = useRef<HTMLSelectElement>(null);
  // only once, or showing an error would undo the user's choice
  useLayoutEffect(() => void (props.value && (select.current!.value = props.value)), []);
  return (
    <label>
      {props.label}
      <select ref={select} name={props.name} required>
        {props.choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

export function RadioField(props: {
  readonly name: string;
  readonly choices: readonly Choice[];
}): JSX.Element {
  return (
    <>
      {props.choices.map(([value, text]) => (
        <label key={value} class="check">
          <input type="radio" name={props.name} value={value} required /> {text}
        </label>
      ))}
    </>
  );
}

export function CheckField(
  props: FieldProps & { readonly onChange?: (isChecked: boolean) => void },
): JSX.Element {
  const { label, name, onChange } = props;
  return (
    <label class="check">
      <input
        type="checkbox"
        name={name}
        onChange={(event) => onChange?.(event.currentTarget.checked)}
      />{" "}
      {label}
    </label>
  );
}
