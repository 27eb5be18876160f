import type { ComponentChildren } from 'preact';
import type { Problem } from '../../../shared/model/overview.ts';
import { reportText } from '../../parts/report-text.tsx';
import { linkTo } from '../../route.ts';
import { type RowNames, rowFactsOf } from './row-facts.ts';

/** Lists the current facts about a service that needs attention. */
export function ProblemFacts({ problem, rows }: { readonly problem: Problem; readonly rows: RowNames }) {
  const { own, elsewhere } = rowFactsOf(problem, rows);
  return (
    <>
      {own.map(({ kind, subject, text }, i) => (
        <p key={i} class={`reason links ${kind === 'advice' ? 'soft' : ''}`}>
          <bdi>{withLinkToFailure(problem, subject, text)}</bdi>
        </p>
      ))}
      {elsewhere.length > 0 && (
        <p class="reason links">
          {own.length > 0 ? 'See also ' : 'See '}
          {elsewhere.map(({ kind, subject }, i) => [
            i > 0 && (i === elsewhere.length - 1 ? ' and ' : ', '),
            kind === 'silence' ? (
              'the silence above'
            ) : (
              <a key={i} href={linkTo(kind === 'node' ? 'nodes' : 'services', subject)}>
                {kind === 'node' ? `node ${subject}` : subject}
              </a>
            ),
          ])}
          .
        </p>
      )}
    </>
  );
}

/** Turns the name of the failed instance into a link. A fact has only that name, and the verdict has the id. */
function withLinkToFailure({ service, verdict }: Problem, subject: string, text: string): ComponentChildren {
  const { instance, label = instance } = verdict?.failure ?? {};
  const at = subject === label ? ` ${text}`.indexOf(` ${subject}`) : -1;
  if (at < 0) return reportText(text);
  return (
    <>
      {reportText(text.slice(0, at))}
      <a href={linkTo('services', service, { instance })}>{subject}</a>
      {reportText(text.slice(at + subject.length))}
    </>
  );
}
