import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import * as Y from "yjs";
import { type BindingStatus, TextBinding } from "../../../../yjs.ts";
import { client } from "./client.ts";
import { type HistoryStep, historyStepOf, SharedTextArea } from "./text-area.ts";

export type DocumentName = { readonly namespace: string; readonly name: string };

type Props = DocumentName & { readonly mayWrite: boolean; readonly close: () => void };

/** A document as text, in a dialog that closes once everything is saved. */
export function DocumentEditor({ namespace, name, mayWrite, close }: Props): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const area = useRef<HTMLTextAreaElement>(null);
  const shared = useRef<SharedTextArea>(undefined);
  const [status, setStatus] = useState<BindingStatus>();
  const [isClosing, setIsClosing] = useState(false);
  const state = saveState(status, area.current?.value !== "", mayWrite);
  const isProblem = state === "failed" || state === "deleted" || state === "readOnly";
  const isReadOnly = state === "loading" || !mayWrite;
  const revert = (event: Event, step: HistoryStep | undefined): void => {
    if (step === undefined) return;
    event.preventDefault();
    if (!isReadOnly) shared.current?.revert(step);
  };

  useLayoutEffect(() => {
    dialog.current?.showModal();
    const text = new Y.Doc().getText();
    const textArea = new SharedTextArea(area.current!, text);
    shared.current = textArea;
    const onStatus = (current: BindingStatus): void => {
      textArea.show(current.exists);
      setStatus(current);
    };
    const binding = new TextBinding({ node: { client }, namespace, key: name, text, onStatus });
    const warn = (event: BeforeUnloadEvent): void => {
      if (binding.hasUnsent) event.preventDefault();
    };
    // Another address shows another view, without this editor. The page notices only at the `hashchange` that follows.
    const address = location.href;
    const stay = (): void => {
      if (binding.hasUnsent && !confirm(discardQuestion)) history.pushState(null, "", address);
    };
    addEventListener("beforeunload", warn);
    addEventListener("popstate", stay);
    return () => {
      removeEventListener("popstate", stay);
      removeEventListener("beforeunload", warn);
      binding.destroy();
    };
  }, []);
  useEffect(() => {
    if (!isClosing) return;
    const isSaved = status?.hasUnsent !== true;
    if (isSaved || (state === "failed" && confirm(discardQuestion))) close();
    else if (state === "failed") setIsClosing(false);
  }, [isClosing, status]);

  return (
    <dialog
      ref={dialog}
      class="editor"
      aria-labelledby="document"
      onCancel={(event) => {
        event.preventDefault();
        setIsClosing(true);
      }}
    >
      <header>
        <h2 id="document">{name}</h2>
        <button type="button" onClick={() => setIsClosing(true)}>
          Close
        </button>
      </header>
      <textarea
        ref={area}
        autofocus
        aria-labelledby="document"
        aria-describedby="save-state"
        readOnly={isReadOnly}
        onKeyDown={(event) => revert(event, historyStepOf(event))}
        onBeforeInput={(event) => revert(event, stepsOfInputs[event.inputType])}
        onInput={(event) => shared.current?.typed(event.inputType)}
        onCompositionStart={() => shared.current?.compose(true)}
        onCompositionEnd={() => shared.current?.compose(false)}
      />
      {/* that the text was saved is not read out, since it happens several times a sentence */}
      <p
        id="save-state"
        class={state === "failed" ? "problem" : ""}
        role={isProblem ? "alert" : undefined}
      >
        {state === "failed" && `Not saved: ${status?.problem?.message}. `}
        {/* After a conflict nothing is sent again, and the message says what to do. */}
        {(state !== "failed" || status?.problem?.code !== "CONFLICT") && texts[state]}
      </p>
    </dialog>
  );
}

const discardQuestion = "Discard unsaved changes?";

/** As from the browser's menu. */
const stepsOfInputs: Readonly<Record<string, HistoryStep>> = {
  historyUndo: "undo",
  historyRedo: "redo",
};

const texts = {
  loading: "Loading...",
  saving: "Saving...",
  saved: "Saved",
  new: "A new document. It exists once there is text.",
  deleted: "Another member deleted this document. If you change the text, it is created again.",
  readOnly: "This node may not change this document.",
  failed: "The text stays here, and is sent again until it is saved.",
} as const;

function saveState(
  status: BindingStatus | undefined,
  hasText: boolean,
  mayWrite: boolean,
): keyof typeof texts {
  if (status === undefined) return "loading";
  const { problem, hasUnsent, exists } = status;
  if (problem !== undefined && (hasUnsent || !exists)) return "failed";
  if (hasUnsent) return "saving";
  if (!mayWrite) return "readOnly";
  if (exists) return "saved";
  return hasText ? "deleted" : "new";
}
