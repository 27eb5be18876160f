import { punctuateList } from '../../shared/base/text/formats.ts';
import type { Problem } from '../../shared/model/overview.ts';
import { hasLeader } from '../live/freshness.ts';
import { linkTo } from '../route.ts';
import { classOfName } from './short-name.tsx';
import { isOutage, worstOutages } from './shown-verdict.ts';
import { count, counted } from './words.ts';

/** A headline has room for two names of services. More services are shown as a number. */
const maxNames = 2;

interface OutagesProps {
  readonly problems: readonly Problem[];
  /** Returns the link for a service. The default links to the service's page. */
  readonly linkOf?: (name: string) => string;
}

export function hasOutages(problems: readonly Problem[]): boolean {
  return problems.some(isOutage);
}

/** States how many services have a problem, with a link to their list. */
export function NeedAttention({ services }: { readonly services: number }) {
  return (
    <a class="warn" href={linkTo('services', null, { status: 'attention' })}>
      {counted(services, 'service')} {!hasLeader.value ? 'needed' : services === 1 ? 'needs' : 'need'} attention.
    </a>
  );
}

/** States which services are down, if there are any. */
export function Outages({ problems, linkOf = (name) => linkTo('services', name) }: OutagesProps) {
  const { services: down, text } = worstOutages(problems);
  if (down.length === 0) return null;
  const links = down.slice(0, maxNames).map((service) => (
    <a key={service} class={classOfName(service)} href={linkOf(service)}>
      {service}
    </a>
  ));
  const isOne = down.length === 1;
  const verb = hasLeader.value ? (isOne ? 'is' : 'are') : isOne ? 'was' : 'were';
  return (
    <span class="bad">
      {down.length > maxNames ? (
        <a href={linkTo('services', null, { status: 'attention' })}>{count(down.length)} services</a>
      ) : (
        punctuateList(links)
      )}
      {` ${verb} ${text}.`}
    </span>
  );
}
