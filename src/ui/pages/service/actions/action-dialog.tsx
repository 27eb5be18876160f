import { useState } from 'preact/hooks';
import { type DependencyGraph, related } from '../../../../model/dependencies.ts';
import type { Shortfall } from '../../../../model/drains/guard.ts';
import { shortfallIn } from '../../../../model/drains/refusal.ts';
import { RegistryError } from '../../../../model/errors.ts';
import { defaultWeight, maxWeight } from '../../../../model/maintenance.ts';
import type { InstanceRecord } from '../../../../model/records.ts';
import { askMember } from '../../../access/ask-member.ts';
import { Confirmation } from '../../../parts/actions/confirmation.tsx';
import { failureText } from '../../../parts/actions/failure-text.ts';
import { count, counted } from '../../../parts/time.tsx';
import { type Action, labels, requestFor } from './actions.ts';
import { effectsOf } from './effects.ts';
import { Refusal } from './refusal.tsx';

const maxReasonCharacters = 200;
const shownDependents = 10;

export interface ActionDialogProps {
  readonly action: Action;
  /** The current instances of the service. The predicted effects follow them while the dialog is open. */
  readonly instances: readonly InstanceRecord[];
  readonly graph: DependencyGraph | null;
  readonly onClose: () => void;
}

/** Asks the user to confirm an action on an instance. */
export function ActionDialog({ action, instances, graph, onClose }: ActionDialogProps) {
  const { kind, instance } = action;
  const [reason, setReason] = useState('');
  const [weight, setWeight] = useState(instance.weight ?? defaultWeight);
  const [refusal, setRefusal] = useState<Shortfall | null>(null);
  const [force, setForce] = useState(false);
  const explain = (error: unknown) => {
    const shortfall = shortfallIn(error);
    if (shortfall) setRefusal(shortfall);
    return explained(error, instance);
  };
  const dependents = graph ? [{ text: dependentsText(graph, instance.name) }] : [];
  return (
    <Confirmation
      title={`${kind === 'weigh' ? 'Set the weight of' : labels[kind]} ${instance.id}?`}
      effects={[...effectsOf(action, instances, weight), ...dependents]}
      label={force ? 'Force the drain' : labels[kind]}
      isDestructive={kind === 'deregister' || force}
      send={() => askMember(requestFor(action, { reason: reason.trim(), weight, force }))}
      explain={explain}
      remedy={refusal && <Refusal shortfall={refusal} onForce={setForce} />}
      onClose={onClose}
    >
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
    </Confirmation>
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

function explained(error: unknown, { id }: InstanceRecord): string {
  const shortfall = shortfallIn(error);
  if (shortfall) {
    const fix = shortfall.impossible
      ? 'Unless an instance is restarting, add one or lower min_up'
      : 'Try again when more instances are up';
    return `The registry refused the drain, and nothing was changed. ${fix}.`;
  }
  const isGone = error instanceof RegistryError && ['service_not_found', 'service_gone'].includes(error.code);
  return isGone ? `Nothing was changed, because ${id} is no longer registered.` : failureText(error, 'instance');
}
