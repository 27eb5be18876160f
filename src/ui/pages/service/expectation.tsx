import { useState } from 'preact/hooks';
import type { ServiceFact } from '../../../shared/model/causes/service-facts.ts';
import { type EnvironmentVerdict, type Verdict, verdictsOf } from '../../../shared/model/verdict.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { askMember } from '../../access/ask-member.ts';
import { Confirmation } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { obstacleFor, useIdentity } from '../../parts/actions/rights.ts';
import { reportText } from '../../parts/report-text.tsx';
import { counted } from '../../parts/words.ts';

interface ExpectationProps {
  readonly name: string;
  readonly verdict: Verdict;
}

/** Shows the facts that advise `expect`, and offers a button to those who may run it. */
export function ExpectAdvice({ name, verdict, facts }: ExpectationProps & { readonly facts: readonly ServiceFact[] }) {
  const identity = useIdentity();
  const [chosen, choose] = useState<EnvironmentVerdict | null>(null);
  const mayWrite = ({ environment = assumedEnvironment }: EnvironmentVerdict): boolean =>
    identity ? !identity.node && !obstacleFor(identity, name, environment) : identity === null;
  return (
    <>
      {verdictsOf(verdict).map((each) => {
        const advice = facts.find(({ kind, environment }) => kind === 'advice' && environment === each.environment);
        return (
          advice && (
            <p key={each.environment} class="expectation">
              <span class="soft">{reportText(advice)}</span>
              {mayWrite(each) && (
                <button type="button" class="button" aria-haspopup="dialog" onClick={() => choose(each)}>
                  Set expected number{verdict.others && ` in ${each.environment ?? assumedEnvironment}`}
                </button>
              )}
            </p>
          )
        );
      })}
      {chosen && <ExpectDialog name={name} verdict={chosen} onClose={() => choose(null)} />}
    </>
  );
}

function ExpectDialog({ name, verdict, onClose }: ExpectationProps & { readonly onClose: () => void }) {
  const { serving, environment = assumedEnvironment } = verdict;
  const [typed, setTyped] = useState(String(serving));
  const count = typed === '' ? serving : Number(typed);
  const effect =
    count > serving
      ? `The registry waits ten minutes for ${counted(count - serving, 'more instance')}. Failed instances keep their alarm.`
      : 'The registry stops reporting the instances that are gone.';
  return (
    <Confirmation
      title={`${count === 0 ? 'Retire' : `Expect ${counted(count, 'instance')} of`} ${name} in ${environment}?`}
      effects={[{ text: effect }, { text: 'No instance is started or stopped.' }]}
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
