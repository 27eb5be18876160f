import { useState } from 'preact/hooks';
import { formatList } from '../../../../shared/base/text/formats.ts';
import { type DependencyGraph, related } from '../../../../shared/model/dependencies.ts';
import { shortfallIn } from '../../../../shared/model/drains/refusal.ts';
import type { Shortfall } from '../../../../shared/replicated/drains/guard.ts';
import { RegistryError } from '../../../../shared/replicated/errors.ts';
import { defaultWeight, maxWeight } from '../../../../shared/replicated/maintenance.ts';
import { instanceLabel } from '../../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../../shared/replicated/records.ts';
import { askMember } from '../../../access/ask-member.ts';
import { hasChoice, inEnvironment } from '../../../live/environment.ts';
import { useView } from '../../../live/use-view.ts';
import { Confirmation, ReasonField } from '../../../parts/actions/confirmation.tsx';
import { RefusedDrain, refusalText } from '../../../parts/actions/drain-refusal.tsx';
import { failureText } from '../../../parts/actions/failure-text.ts';
import { counted } from '../../../parts/words.ts';
import { type Action, labels, requestFor } from './actions.ts';
import { effectsOf } from './effects.ts';

const shownDependents = 10;

interface ActionDialogProps {
  readonly action: Action;
  /** The instances that the page shows. */
  readonly instances: readonly InstanceRecord[];
  readonly graph: DependencyGraph | null;
  readonly onClose: () => void;
}

/** Asks the user to confirm an action on an instance. */
export function ActionDialog({ action, instances: shown, graph, onClose }: ActionDialogProps) {
  const { kind, instance } = action;
  // The effects name the environment if the service has others, and follow the instances while the dialog is open.
  const { value: everywhere } = useView('getInstances', hasChoice.value ? [instance.name, {}] : null);
  const instances = hasChoice.value ? everywhere : shown;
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
      title={`${kind === 'weigh' ? 'Set the weight of' : labels[kind]} ${instanceLabel(instance)}${inEnvironment.value}?`}
      effects={instances && [...effectsOf(action, instances, weight), ...dependents]}
      label={force ? 'Force the drain' : labels[kind]}
      isDestructive={kind === 'deregister' || force}
      send={() => askMember(requestFor(action, { reason, weight, force }))}
      explain={explain}
      remedy={refusal && <RefusedDrain shortfall={refusal} instances={instances ?? shown} onForce={setForce} />}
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
      {(kind === 'drain' || kind === 'deregister') && <ReasonField onInput={setReason} />}
    </Confirmation>
  );
}

function dependentsText(graph: DependencyGraph, name: string): string {
  const all = related(graph, name, 'dependents', true);
  if (all.length === 0) return `No service declares that it needs ${name}.`;
  const direct = all.filter((service) => service.direct).map((service) => service.name);
  const indirect = all.length - direct.length;
  const others = indirect > 0 ? `, and indirectly by ${counted(indirect, 'other service')}` : '';
  return `${name} is needed by ${formatList(direct, { most: shownDependents })}${others}.`;
}

function explained(error: unknown, { id }: InstanceRecord): string {
  const shortfall = shortfallIn(error);
  if (shortfall) return refusalText(shortfall);
  const isGone = error instanceof RegistryError && ['service_not_found', 'service_gone'].includes(error.code);
  return isGone ? `Nothing was changed, because ${id} is no longer registered.` : failureText(error, 'instance');
}
