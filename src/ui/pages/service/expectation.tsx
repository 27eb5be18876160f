import { useState } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import { obstacleFor } from '../../../shared/model/access/write-rights.ts';
import type { ServiceFact } from '../../../shared/model/causes/service-facts.ts';
import { graceMs } from '../../../shared/model/grace.ts';
import { movedCallersText } from '../../../shared/model/moved-callers.ts';
import { usualOf, type Verdict } from '../../../shared/model/verdict.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { askMember } from '../../access/ask-member.ts';
import { useView } from '../../live/use-view.ts';
import { Confirmation, type Effect } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { useIdentity } from '../../parts/actions/rights.ts';
import { reportText } from '../../parts/report-text.tsx';
import { counted } from '../../parts/words.ts';

interface ExpectationProps {
  readonly name: string;
  readonly verdict: Verdict;
  readonly facts: readonly ServiceFact[];
  /** Whether the service has an instance in the environment of the verdict. */
  readonly isListed: boolean;
}

interface DialogProps extends Pick<ExpectationProps, 'name' | 'verdict'> {
  readonly onClose: () => void;
}

/** Offers `expect` to those who may run it, with the registry's advice to do so if there is any. */
export function Expectation({ name, verdict, facts, isListed }: ExpectationProps) {
  const identity = useIdentity();
  const [isOpen, setOpen] = useState(false);
  const { environment = assumedEnvironment } = verdict;
  const mayWrite = identity ? !obstacleFor(identity, name, environment) : identity === null;
  const advice = facts.find(({ kind }) => kind === 'advice');
  // The registry itself knows how many members and nodes there should be.
  if (name === membersService || standsForNodes(name)) return null;
  // A preview has no expected number. It can only release the name that it keeps after a crash.
  const isOffered = !isPreview(environment) || (verdict.state === 'down' && !isListed);
  const Dialog = isPreview(environment) ? ReleaseDialog : ExpectDialog;
  return (
    <>
      <p class="expectation">
        {advice && <span class="soft">{reportText(advice)}</span>}
        {mayWrite && isOffered && (
          <button type="button" class="button" aria-haspopup="dialog" onClick={() => setOpen(true)}>
            {isPreview(environment) ? 'Release the name' : 'Set expected number'}
          </button>
        )}
      </p>
      {isOpen && <Dialog name={name} verdict={verdict} onClose={() => setOpen(false)} />}
    </>
  );
}

const changesNoInstance: Effect = { text: 'No instance is started or stopped.' };

/** Returns the warning about the callers that the number 0 moves, or `null` until the instances have arrived. */
function useMovedCallers(name: string, environment: Environment): readonly Effect[] | null {
  const { value: records } = useView('getInstances', [name, {}]);
  const text = records && movedCallersText(records, environment);
  return records && (text ? [{ text, isWarning: true }] : []);
}

function setExpectation(name: string, environment: Environment, count: number): Promise<unknown> {
  return askMember({
    method: 'PUT',
    path: `/v1/expectations/${name}`,
    body: { count, environment },
    returns: ['count'],
  });
}

function ExpectDialog({ name, verdict, onClose }: DialogProps) {
  const { environment = assumedEnvironment } = verdict;
  const [entered, setTyped] = useState<string | null>(null);
  // The number 0 retires the service, so the user must type it.
  const typed = entered ?? String(usualOf(verdict) || '');
  const count = typed === '' ? null : Number(typed);
  const moved = useMovedCallers(name, environment);
  const effects = count === null ? [] : [{ text: effectOf(count) }];
  const amount = count === null ? 'how many instances' : counted(count, 'instance');
  return (
    <Confirmation
      title={`${count === 0 ? 'Retire' : `Expect ${amount} of`} ${name} in ${environment}?`}
      effects={count === 0 ? moved && [...effects, ...moved, changesNoInstance] : [...effects, changesNoInstance]}
      label={count === 0 ? 'Retire' : 'Set number'}
      isDestructive={count === 0}
      send={() => setExpectation(name, environment, Number(typed))}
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

function effectOf(count: number): string {
  if (count === 0) return 'The registry stops reporting the instances that are gone.';
  const grace = formatDuration(graceMs / 1_000, 'exact');
  return `The reports will expect ${counted(count, 'serving instance')}. One that has not started after ${grace} counts as failed.`;
}

function ReleaseDialog({ name, verdict: { environment = assumedEnvironment }, onClose }: DialogProps) {
  const moved = useMovedCallers(name, environment);
  const effect = { text: `${environment} no longer counts as having ${name}.` };
  return (
    <Confirmation
      title={`Release the name ${name} in ${environment}?`}
      effects={moved && [effect, ...moved, changesNoInstance]}
      label="Release"
      isDestructive
      send={() => setExpectation(name, environment, 0)}
      explain={(error) => failureText(error, 'service')}
      onClose={onClose}
    />
  );
}
