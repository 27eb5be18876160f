import { useRef } from 'preact/hooks';
import type { Problem } from '../../../model/overview.ts';
import { useView } from '../../live/use-view.ts';
import { isOutage } from '../../parts/shown-verdict.ts';
import { clockTime, exactTime, secondsSince, withLocalTimes } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import './sections.css';

/** The page explains an outage for this long after its end, so that the morning shift sees what happened at night. */
const recentSeconds = 24 * 3_600;

const shownAffected = 12;

interface WhyProps {
  readonly name: string;
  readonly problem: Problem | undefined;
  /** If true, the explanation does not change, because that would move the rows below it away from the pointer. */
  readonly isHeld: boolean;
}

/** Shows the registry's explanation of a current or recent outage, which is the same as that of `chora-manifest why`. */
export function Why({ name, problem, isHeld }: WhyProps) {
  const { value: latest } = useView('why', [{ service: name }]);
  const shown = useRef(latest);
  if (!isHeld) shown.current = latest;
  const value = shown.current;
  if (value?.service !== name) return null;
  const { summary, began_at, ended_at, facts, affected } = value;
  // An outage has no start if it began before the history.
  const isDown = began_at || value.cause || (problem && (isOutage(problem) || problem.kind === 'below_minimum'));
  const isShown = ended_at ? secondsSince(ended_at) < recentSeconds : isDown;
  if (!isShown) return null;
  return (
    <section class={`why links ${ended_at ? '' : 'lasting'}`}>
      <h2>{ended_at ? 'Last outage' : 'Why'}</h2>
      <p>{withLocalTimes(summary)}</p>
      <ol>
        {facts.map(({ at, actor, text }, i) => (
          <li key={i}>
            <time class="soft" dateTime={at} title={exactTime(at)}>
              {clockTime(at)}
            </time>
            <span>
              <bdi>{withLocalTimes(text)}</bdi>
              {actor && !text.includes(actor) && <span class="soft"> By {actor}.</span>}
            </span>
          </li>
        ))}
      </ol>
      {affected.length > 0 && (
        <p>
          {'Affected: '}
          {affected.slice(0, shownAffected).map((service, i) => [
            i > 0 && ', ',
            <a key={service} href={linkTo('services', service)}>
              {service}
            </a>,
          ])}
          {affected.length > shownAffected && ` and ${count(affected.length - shownAffected)} more`}
        </p>
      )}
    </section>
  );
}
