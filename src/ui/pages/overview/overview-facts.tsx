import type { ComponentChildren } from 'preact';
import { punctuateList } from '../../../shared/base/text/formats.ts';
import type { TextPart } from '../../../shared/base/text/phrases.ts';
import type { ServiceFact } from '../../../shared/model/causes/service-facts.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { reportText } from '../../parts/report-text.tsx';
import { linkTo } from '../../route.ts';
import { type RowNames, rowFactsOf } from './row-facts.ts';

/** Lists the current facts about a service that needs attention. */
export function ProblemFacts({ problem, rows }: { readonly problem: Problem; readonly rows: RowNames }) {
  const { own, elsewhere } = rowFactsOf(problem, rows);
  // A fact has only the name of the failed instance, and the verdict has its id.
  const { instance, label = instance } = problem.verdict.failure ?? {};
  const linkToFailure = ({ kind, text }: TextPart) =>
    kind === 'instance' && text === label && linkTo('services', problem.service, { instance });
  return (
    <>
      {own.map((fact, i) => (
        <p key={i} class={`reason links ${fact.kind === 'advice' ? 'soft' : ''}`}>
          <bdi>{reportText(fact, linkToFailure)}</bdi>
        </p>
      ))}
      {elsewhere.length > 0 && (
        <p class="reason links">
          {own.length > 0 ? 'See also ' : 'See '}
          {punctuateList(elsewhere.map(referTo))}.
        </p>
      )}
    </>
  );
}

function referTo({ kind, subject }: ServiceFact): ComponentChildren {
  if (kind === 'silence') return 'the silence above';
  return kind === 'node' ? (
    <a href={linkTo('nodes', subject)}>node {subject}</a>
  ) : (
    <a href={linkTo('services', subject)}>{subject}</a>
  );
}
