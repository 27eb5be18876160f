import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { errorText } from '../../../../base/text/error-text.ts';
import { type DependencyGraph, related } from '../../../../model/dependencies.ts';
import { RegistryError } from '../../../../model/errors.ts';
import { defaultWeight, maxWeight } from '../../../../model/maintenance.ts';
import type { InstanceRecord } from '../../../../model/records.ts';
import { askMember } from '../../../access/ask-member.ts';
import { respondingUrl } from '../../../live/freshness.ts';
import { count, counted } from '../../../parts/time.tsx';
import { registryUrl } from '../../../registry-url.ts';
import { type Action, labels, requestFor } from './actions.ts';
import { effectsOf } from './effects.ts';
import './actions.css';

const maxReasonCharacters = 200;
const shownDependents = 10;

interface ActionDialogProps {
  readonly action: Action;
  /** The current instances of the service. The predicted effects follow them while the dialog is open. */
  readonly instances: readonly InstanceRecord[];
  readonly graph: DependencyGraph | null;
  readonly onClose: () => void;
}

/** Shows what an action will do, and sends it when the user confirms. The browser keeps the focus inside the dialog. */
export function ActionDialog({ action, instances, graph, onClose }: ActionDialogProps) {
  const { kind, instance } = action;
  const id = useId();
  const dialog = useRef<HTMLDialogElement>(null);
  const [reason, setReason] = useState('');
  const [weight, setWeight] = useState(instance.weight ?? defaultWeight);
  const [isSending, setSending] = useState(false);
  const [failure, setFailure] = useState<string | null>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    if (isSending) return;
    setSending(true);
    setFailure(null);
    askMember(requestFor(action, { reason: reason.trim(), weight })).then(
      () => dialog.current?.close(),
      (error) => {
        setFailure(explained(error, instance));
        setSending(false);
      },
    );
  };
  const closed = () => {
    // The browser returns the focus to the button that opened the dialog, but that button is gone with its instance.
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
        <h2 id={`${id}-title`}>
          {kind === 'weigh' ? 'Set the weight of' : labels[kind]} {instance.id}?
        </h2>
        <ul id={`${id}-effects`}>
          {effectsOf(action, instances, weight).map(({ text, isWarning }) => (
            <li key={text} class={isWarning ? 'warn' : ''}>
              {text}
            </li>
          ))}
          {graph && <li>{dependentsText(graph, instance.name)}</li>}
        </ul>
        {kind === 'weigh' && (
          <label class="field">
            Weight (the default is {defaultWeight})
            <input
              type="number"
              required
              min={1}
              max={maxWeight}
              defaultValue={String(instance.weight ?? defaultWeight)}
              onInput={({ currentTarget }) => currentTarget.validity.valid && setWeight(currentTarget.valueAsNumber)}
            />
          </label>
        )}
        {(kind === 'drain' || kind === 'deregister') && (
          <label class="field">
            Reason for the history (optional)
            <input
              maxLength={maxReasonCharacters}
              autocomplete="off"
              onInput={({ currentTarget }) => setReason(currentTarget.value)}
            />
          </label>
        )}
        {failure && (
          <p class="bad" role="alert">
            {failure}
          </p>
        )}
        <div class="buttons">
          <button type="button" class="button" disabled={isSending} onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          {/* A disabled button would lose the focus, so `submit` ignores a second click instead. */}
          <button type="submit" class={`button confirm ${kind}`} aria-disabled={isSending}>
            {labels[kind]}
          </button>
        </div>
      </form>
    </dialog>
  );
}

function dependentsText(graph: DependencyGraph, name: string): string {
  const all = related(graph, name, 'dependents', true);
  if (all.length === 0) return `No registered service depends on ${name}.`;
  const direct = all.filter((service) => service.direct).map((service) => service.name);
  const more = direct.length > shownDependents ? ` and ${count(direct.length - shownDependents)} more` : '';
  const indirect = all.length - direct.length;
  const others = indirect > 0 ? `, and indirectly by ${counted(indirect, 'other service')}` : '';
  return `${name} is needed by ${direct.slice(0, shownDependents).join(', ')}${more}${others}.`;
}

/** Says whether the failed action has changed anything, and why it failed. */
function explained(error: unknown, { id }: InstanceRecord): string {
  const code = error instanceof RegistryError ? error.code : 'outcome_unknown';
  if (respondingUrl.value !== registryUrl()) {
    return `The member that served this page has failed, and other members accept no changes from this page. Open ${respondingUrl.value}/ui/ and check the instance there.`;
  }
  if (code === 'outcome_unknown')
    return `The registry did not confirm the change, but may have made it. Check the instance before you try again. ${errorText(error)}`;
  if (code === 'service_not_found' || code === 'service_gone')
    return `Nothing was changed, because ${id} is no longer registered.`;
  return `Nothing was changed. ${errorText(error)}`;
}
