import { useState } from 'preact/hooks';
import { obstacleFor } from '../../../shared/model/access/write-rights.ts';
import type { ServiceFact } from '../../../shared/model/causes/service-facts.ts';
import { movedCallersText } from '../../../shared/model/moved-callers.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { askMember } from '../../access/ask-member.ts';
import { useView } from '../../live/use-view.ts';
import { Confirmation } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { useIdentity } from '../../parts/actions/rights.ts';
import { reportText } from '../../parts/report-text.tsx';
import { counted } from '../../parts/words.ts';

interface ExpectationProps {
  readonly name: string;
  readonly verdict: Verdict;
}

/** Offers `expect` to those who may run it, with the registry's advice to do so if there is any. */
export function Expectation({ name, verdict, facts }: ExpectationProps & { readonly facts: readonly ServiceFact[] }) {
  const identity = useIdentity();
  const [isOpen, setOpen] = useState(false);
  const { environment = assumedEnvironment } = verdict;
  const mayWrite = identity ? !obstacleFor(identity, name, environment) : identity === null;
  const advice = facts.find(({ kind }) => kind === 'advice');
  // The registry itself knows how many members and nodes there should be.
  if (name === membersService || standsForNodes(name)) return null;
  return (
    <>
      <p class="expectation">
        {advice && <span class="soft">{reportText(advice)}</span>}
        {mayWrite && (
          <button type="button" class="button" aria-haspopup="dialog" onClick={() => setOpen(true)}>
            Set expected number
          </button>
        )}
      </p>
      {isOpen && <ExpectDialog name={name} verdict={verdict} onClose={() => setOpen(false)} />}
    </>
  );
}

function ExpectDialog({ name, verdict, onClose }: ExpectationProps & { readonly onClose: () => void }) {
  const { serving, environment = assumedEnvironment } = verdict;
  const [typed, setTyped] = useState(String(serving));
  const count = typed === '' ? serving : Number(typed);
  const { value: records } = useView('getInstances', [name, {}]);
  const moved = count === 0 && movedCallersText(records ?? [], environment);
  const effect =
    count > serving
      ? `The registry waits ten minutes for ${counted(count - serving, 'more instance')}. Failed instances keep their alarm.`
      : 'The registry stops reporting the instances that are gone.';
  return (
    <Confirmation
      title={`${count === 0 ? 'Retire' : `Expect ${counted(count, 'instance')} of`} ${name} in ${environment}?`}
      effects={[
        { text: effect },
        ...(moved ? [{ text: moved, isWarning: true as const }] : []),
        { text: 'No instance is started or stopped.' },
      ]}
      label={count === 0 ? 'Retire' : 'Set number'}
      isDestructive={count === 0}
      send={() =>
        askMember({ method: 'PUT', path: `/v1/expectations/${name}`, body: { count, environment }, returns: ['count'] })
      }
      explain={(error) => failureText(error, 'service')}
      onClose={onClose}
    >
      <label class="field">
        Instances that should serve
        <input
          type="number"
          min={0}
          required
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
      </label>
    </Confirmation>
  );
}
