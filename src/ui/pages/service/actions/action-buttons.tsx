import { type Obstacle, obstacleFor } from '../../../../shared/model/access/write-rights.ts';
import { owningNodeOfRecord } from '../../../../shared/replicated/access/node-limits.ts';
import { membersService } from '../../../../shared/replicated/members-service.ts';
import { instanceLabel } from '../../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../../shared/replicated/records.ts';
import { session } from '../../../access/session.ts';
import { callerText, useIdentity } from '../../../parts/actions/rights.ts';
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
  // If the rights are unknown, the actions are offered, and the confirmation shows a refusal.
  const obstacle = identity && obstacleFor(identity, name, instance.metadata.environment, owningNodeOfRecord(instance));
  if (obstacle) {
    return (
      <p class="instance-actions soft">
        {session.value
          ? `${callerText(identity)} may not change ${forbiddenText(obstacle, instance, identity.node)}.`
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

/** @param node the node to which the caller's token is limited */
function forbiddenText(obstacle: Obstacle, { name, metadata: { environment } }: InstanceRecord, node?: string): string {
  if (obstacle === 'service') return name;
  if (obstacle === 'node') return `instances outside the node ${node}`;
  return `instances of ${name} ${environment ? `in the environment ${environment}` : 'without an environment'}`;
}
