import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import './confirmation.css';

/** One sentence about what an action will do. */
export interface Effect {
  readonly text: string;
  /** This is true if the action can harm callers, or reaches further than the user may expect. */
  readonly isWarning?: boolean;
}

const unknownEffects: readonly Effect[] = [{ text: 'The page is waiting for the data that decides the effects.' }];

interface ConfirmationProps {
  readonly title: string;
  /** The user cannot confirm while this is `null`, because the data that the effects depend on has not arrived. */
  readonly effects: readonly Effect[] | null;
  /** The label of the button that confirms. */
  readonly label: string;
  readonly isDestructive: boolean;
  readonly send: () => Promise<unknown>;
  /** Turns an error of `send` into the text that the dialog shows. */
  readonly explain: (error: unknown) => string;
  readonly onClose: () => void;
  /** What the user can do about a failure. It appears below the text of the failure. */
  readonly remedy?: ComponentChildren;
  /** The input fields of the action. */
  readonly children?: ComponentChildren;
}

/** Shows what an action will do, and sends it when the user confirms. The browser keeps the focus inside the dialog. */
export function Confirmation(props: ConfirmationProps) {
  const { title, effects, label, isDestructive, send, explain, onClose, remedy, children } = props;
  const id = useId();
  const dialog = useRef<HTMLDialogElement>(null);
  const [isSending, setSending] = useState(false);
  const [failure, setFailure] = useState<string | null>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    if (isSending || !effects) return;
    setSending(true);
    setFailure(null);
    send().then(
      () => dialog.current?.close(),
      (error) => {
        setFailure(explain(error));
        setSending(false);
      },
    );
  };
  const closed = () => {
    // The browser returns the focus to the button that opened the dialog, but that button can be gone with its row.
    const focused = document.activeElement;
    if (focused === document.body || dialog.current?.contains(focused))
      document.querySelector('main')?.focus({ preventScroll: true });
    onClose();
  };
  return (
    <dialog
      ref={dialog}
      class="action-dialog"
      aria-labelledby={`${id}-title`}
      aria-describedby={`${id}-effects`}
      // A request cannot be taken back, so the dialog stays open until it can show the result.
      onCancel={(event) => isSending && event.preventDefault()}
      onClose={closed}
    >
      <form onSubmit={submit}>
        <h2 id={`${id}-title`}>{title}</h2>
        <ul id={`${id}-effects`}>
          {(effects ?? unknownEffects).map(({ text, isWarning }) => (
            <li key={text} class={isWarning ? 'warn' : ''}>
              {text}
            </li>
          ))}
        </ul>
        {children}
        {failure && (
          <p class="bad" role="alert">
            {failure}
          </p>
        )}
        {remedy}
        <div class="buttons">
          <button type="button" class="button" disabled={isSending} onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          {/* A disabled button would lose the focus, so `submit` ignores a second click instead. */}
          <button
            type="submit"
            class={`button confirm ${isDestructive ? 'destructive' : ''}`}
            aria-disabled={isSending || !effects}
          >
            {label}
          </button>
        </div>
      </form>
    </dialog>
  );
}

const maxReasonCharacters = 200;

export function ReasonField({ onInput }: { readonly onInput: (reason: string) => void }) {
  return (
    <label class="field">
      Reason for the history (optional)
      <input
        maxLength={maxReasonCharacters}
        autocomplete="off"
        onInput={({ currentTarget }) => onInput(currentTarget.value.trim())}
      />
    </label>
  );
}
