import type { DrainedInstance } from '../../shared/model/verdict.ts';
import { linkTo } from '../route.ts';
import { Since } from './time.tsx';
import { withService } from './words.ts';

/** Says for how long and why an instance has been out of traffic, such as "web on h1: restarting for 40 s (kernel)". */
export function DrainedText({ drained }: { readonly drained: DrainedInstance }) {
  const { service, id, label, since, reason, restart, overdue } = drained;
  return (
    <>
      <a href={linkTo('services', service, { instance: id })}>{withService(service, label)}</a>:{' '}
      {restart ? 'restarting' : 'drained'}
      {since && [' for ', <Since key="since" time={since} />]}
      {reason && [' (', <bdi key="reason">{reason}</bdi>, ')']}
      {overdue && <span class="warn">, overdue</span>}
    </>
  );
}
