import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

export const discardQuestion = "Discard unsaved changes?";

type Props = {
  readonly class: string;
  /** The id of the heading. */
  readonly labelledBy: string;
  readonly onEscape: () => void;
  /** While this returns true, the browser asks before it leaves the page. */
  readonly hasUnsaved: () => boolean;
  readonly children: ComponentChildren;
};

/** A modal dialog that stays open for as long as it is rendered. */
export function Modal({ labelledBy, onEscape, hasUnsaved, ...props }: Props): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current!;
    // Browsers close a dialog at the second Escape, even if the page prevents it.
    const open = (): void => element.showModal();
    const warn = (event: BeforeUnloadEvent): void => {
      if (hasUnsaved()) event.preventDefault();
    };
    open();
    element.addEventListener("close", open);
    addEventListener("beforeunload", warn);
    return () => {
      removeEventListener("beforeunload", warn);
      element.removeEventListener("close", open);
      element.close(); // Closing returns the focus to the button that opened the dialog.
    };
  }, []);
  const onCancel = (event: Event): void => {
    event.preventDefault();
    onEscape();
  };
  return <dialog ref={dialog} aria-labelledby={labelledBy} onCancel={onCancel} {...props} />;
}
