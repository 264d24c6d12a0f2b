/** A modal dialog. Focus returns to the previous element when it closes. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "./button.tsx";

export interface DialogProps {
  readonly title: string;
  readonly onCancel: () => void;
  readonly children: ComponentChildren;
}

export function Dialog({ title, onCancel, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const { current } = dialog;
    current?.showModal();
    return () => current?.close();
  }, []);
  const cancel = (event: Event): void => {
    event.preventDefault();
    onCancel();
  };
  return (
    <dialog ref={dialog} class="dialog" aria-label={title} onCancel={cancel}>
      <h2>{title}</h2>
      {children}
    </dialog>
  );
}

export interface ConfirmProps {
  readonly title: string;
  readonly action: string;
  readonly isDanger?: boolean;
  readonly children: ComponentChildren;
  readonly onAnswer: (isYes: boolean) => void;
}

/** Asks before something is changed. */
export function Confirm({ title, action, isDanger = false, children, onAnswer }: ConfirmProps) {
  return (
    <Dialog title={title} onCancel={() => onAnswer(false)}>
      {children}
      <div class="actions">
        <Button onClick={() => onAnswer(false)}>Cancel</Button>
        <Button kind={isDanger ? "danger" : "primary"} onClick={() => onAnswer(true)}>
          {action}
        </Button>
      </div>
    </Dialog>
  );
}
