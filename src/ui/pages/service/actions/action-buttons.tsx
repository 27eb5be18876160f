import { membersService } from '../../../../shared/replicated/members-service.ts';
import { instanceLabel } from '../../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../../shared/replicated/records.ts';
import { session } from '../../../access/session.ts';
import { callerText, obstacleFor, useIdentity } from '../../../parts/actions/rights.ts';
import { type Action, type ActionKind, labels } from './actions.ts';

interface ActionButtonsProps {
  readonly instance: InstanceRecord;
  readonly onAction: (action: Action) => void;
}

/** Offers the actions on an instance, or says why the user may not change it. The member checks each request anyway. */
export function ActionButtons({ instance, onAction }: ActionButtonsProps) {
  const { name, draining, source } = instance;
  const identity = useIdentity();
  // Only the members may change their own instances.
  if (name === membersService) return null;
  // The empty line keeps the room, so that the details below do not move when the rights arrive.
  if (identity === undefined) return <p class="instance-actions" />;
  // A gateway does not report rights. The actions are then offered, and the confirmation shows a refusal.
  const obstacle = identity && obstacleFor(identity, name, instance.metadata.environment);
  if (obstacle) {
    const { environment } = instance.metadata;
    const where = environment ? `in the environment ${environment}` : 'without an environment';
    const what = obstacle === 'service' ? name : `instances of ${name} ${where}`;
    return (
      <p class="instance-actions soft">
        {session.value
          ? `${callerText(identity)} may not change ${what}.`
          : `To ${source ? 'drain' : 'drain or deregister'} this instance, sign in with a token that may change ${name}.`}
      </p>
    );
  }
  const kinds: ActionKind[] = [draining ? 'undrain' : 'drain', 'weigh'];
  if (source === undefined) kinds.push('deregister');
  return (
    <p class="instance-actions">
      {kinds.map((kind, position) => (
        // The key is the position, so that "Drain" keeps the focus when it becomes "Undrain".
        <button
          key={position}
          type="button"
          class="button"
          aria-haspopup="dialog"
          onClick={() => onAction({ kind, instance })}
        >
          {labels[kind]}
          <span class="spoken">
            {kind === 'weigh' ? ' of' : ''} {instanceLabel(instance)}
          </span>
        </button>
      ))}
      {source && <span class="soft">Only the source {source} can remove this instance.</span>}
    </p>
  );
}
