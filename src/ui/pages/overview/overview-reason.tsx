import type { Problem } from '../../../model/overview.ts';
import { failureText } from '../../../model/verdict.ts';
import { linkTo } from '../../route.ts';

/** Shows the failure that the verdict names, with a link to its instance. */
export function Reason({ problem: { service, verdict } }: { readonly problem: Problem }) {
  const failure = verdict?.failure;
  if (!failure) return null;
  return (
    <p class="reason">
      <a href={linkTo('services', service, { instance: failure.instance })}>
        <bdi>{failureText(failure)}</bdi>
      </a>
    </p>
  );
}
