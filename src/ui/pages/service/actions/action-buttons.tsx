import { membersService } from '../../../../model/members-service.ts';
import type { InstanceRecord } from '../../../../model/records.ts';
import type { IdentityRecord } from '../../../../model/tokens.ts';
import { askMember } from '../../../access/ask-member.ts';
import { session } from '../../../access/session.ts';
import { useResponse } from '../../../access/use-response.ts';
import { type Action, type ActionKind, labels } from './actions.ts';
import { obstacleFor } from './rights.ts';
import './actions.css';

interface ActionButtonsProps {
  readonly instance: InstanceRecord;
  readonly onAction: (action: Action) => void;
}

/** Offers the actions on an instance, or says why the user may not change it. The member checks each request anyway. */
export function ActionButtons({ instance, onAction }: ActionButtonsProps) {
  const { name, id, draining, source } = instance;
  const anonymous = useResponse(session.value ? null : 'anonymous', () =>
    askMember<IdentityRecord>({ method: 'GET', path: '/v1/whoami', returns: ['kind', 'write'] }),
  );
  const identity = session.value ? session.value.identity : anonymous;
  // Only the members may change their own instances.
  if (name === membersService) return null;
  // The empty line keeps the room, so that the details below do not move when the rights arrive.
  if (identity === undefined) return <p class="instance-actions" />;
  // A gateway does not report rights. The actions are then offered, and the confirmation shows a refusal.
  const obstacle = identity && obstacleFor(identity, instance);
  if (obstacle) {
    const { environment } = instance.metadata;
    const where = environment ? `in the environment ${environment}` : 'without an environment';
    const what = obstacle === 'service' ? name : `instances of ${name} ${where}`;
    const who = session.value?.isFromProvider ? 'Your account' : 'The token';
    return (
      <p class="instance-actions soft">
        {session.value
          ? `${who} "${identity.name}" may not change ${what}.`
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
            {kind === 'weigh' ? ' of' : ''} {id}
          </span>
        </button>
      ))}
      {source && <span class="soft">Only the source {source} can remove this instance.</span>}
    </p>
  );
}
