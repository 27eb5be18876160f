import type { Overview, ServiceNote } from '../../../model/overview.ts';
import { withCommand } from '../../parts/expect-advice.tsx';
import { Icon } from '../../parts/icon.tsx';
import { counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

/** The headline's sentence about the long-running services whose instances have all stopped. */
export function Vanished({ overview }: { readonly overview: Overview }) {
  const { vanished_services: [first] = [], vanished_services_total: total = 1 } = overview;
  if (!first) return null;
  const where = total === 1 && first.environment ? ` in ${first.environment}` : '';
  return (
    <span class="warn">
      <a href={linkTo('services', first.service)}>{first.service}</a>
      {total > 1 ? ` and ${counted(total - 1, 'other service')} are` : ' is'} no longer running{where}.
    </span>
  );
}

export function VanishedText({ note: { service, text } }: { readonly note: ServiceNote }) {
  return (
    <>
      <Icon name="deregistered" isNamed={false} />
      <div>
        <p>
          <a href={linkTo('services', service)}>
            <b>{service}</b>
          </a>
          <bdi>{withCommand(text.startsWith(service) ? text.slice(service.length) : `: ${text}`)}</bdi>
        </p>
      </div>
    </>
  );
}
