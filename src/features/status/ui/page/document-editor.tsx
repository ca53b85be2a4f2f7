import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import * as Y from "yjs";
import { type BindingStatus, TextBinding } from "../../../../yjs.ts";
import { type Problem, problemOf } from "../../../../pages/shared/use-request.ts";
import { absentEtag } from "../../../../api/changed.ts";
import { directClient } from "./client.ts";
import { discardQuestion, Modal } from "./modal.tsx";
import { Button, Failure } from "./parts.tsx";
import { type HistoryStep, historyStepOf, SharedTextArea } from "./text-area.ts";
import { clientUntilDeleted } from "./until-deleted.ts";

export type DocumentName = { readonly namespace: string; readonly name: string };

type Props = DocumentName & { readonly mayWrite: boolean; readonly close: () => void };

/** A document as text, in a dialog that closes once everything is saved. */
export function DocumentEditor({ namespace, name, mayWrite, close }: Props): JSX.Element {
  const binding = useRef<TextBinding>(undefined);
  const area = useRef<HTMLTextAreaElement>(null);
  const shared = useRef<SharedTextArea>(undefined);
  const [status, setStatus] = useState<BindingStatus>();
  const [isClosing, setIsClosing] = useState(false);
  const [deletion, setDeletion] = useState<Problem>();
  const [restarts, setRestarts] = useState(0);
  const state = deletion === undefined ? saveState(status, mayWrite) : "deleted";
  const isStuck = state === "failed" || state === "deleted";
  const isProblem = isStuck || state === "readOnly";
  const isReadOnly = state === "loading" || state === "deleted" || !mayWrite;
  const hasUnsaved = (): boolean => binding.current?.hasUnsent === true;
  const revert = (event: Event, step: HistoryStep | undefined): void => {
    if (step === undefined) return;
    event.preventDefault();
    if (!isReadOnly) shared.current?.revert(step);
  };

  useLayoutEffect(() => {
    const text = new Y.Doc().getText();
    const textArea = new SharedTextArea(area.current!, text);
    shared.current = textArea;
    const onStatus = (current: BindingStatus): void => {
      textArea.show(current.exists);
      setStatus(current);
    };
    const onDeleted = (): void => {
      binding.current?.destroy();
      setDeletion({});
    };
    const node = { client: clientUntilDeleted(onDeleted) };
    binding.current = new TextBinding({ node, namespace, key: name, text, onStatus });
    // Another address shows another view, without this editor. The page notices only at the `hashchange` that follows.
    const address = location.href;
    const stay = (): void => {
      if (hasUnsaved() && !confirm(discardQuestion)) history.pushState(null, "", address);
    };
    addEventListener("popstate", stay);
    return () => {
      removeEventListener("popstate", stay);
      binding.current?.destroy();
    };
  }, [restarts]);
  useEffect(() => {
    if (!isClosing) return;
    const isSaved = status?.hasUnsent !== true;
    if (isSaved || (isStuck && confirm(discardQuestion))) close();
    else if (isStuck) setIsClosing(false);
  }, [isClosing, status, isStuck]);
  const createAgain = async (): Promise<void> => {
    const json = { base: "", text: area.current!.value };
    const input = { ns: namespace, key: name, query: { ifMatch: absentEtag }, json };
    try {
      await directClient.request("POST /v1/doc/{ns}/{key}/merge", input);
      setStatus(undefined);
      setDeletion(undefined);
      setRestarts(restarts + 1);
    } catch (error) {
      setDeletion({ ...problemOf(error), hint: "copy what you need, and open the document again" });
    }
  };

  return (
    <Modal
      class="editor"
      labelledBy="document"
      onEscape={() => setIsClosing(true)}
      hasUnsaved={hasUnsaved}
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
      <Failure {...deletion} />
      {state === "deleted" && mayWrite && (
        <Button text="Create it again with this text" act={createAgain} />
      )}
    </Modal>
  );
}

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
  deleted: "This document was deleted.",
  readOnly: "This node may not change this document.",
  failed: "The text stays here, and is sent again until it is saved.",
} as const;

function saveState(status: BindingStatus | undefined, mayWrite: boolean): keyof typeof texts {
  if (status === undefined) return "loading";
  const { problem, hasUnsent, exists } = status;
  if (problem !== undefined && (hasUnsent || !exists)) return "failed";
  if (hasUnsent) return "saving";
  if (!mayWrite) return "readOnly";
  return exists ? "saved" : "new";
}
