import type { ServiceNote } from '../../../shared/model/overview.ts';
import { Icon } from '../../parts/icon.tsx';
import { reportText } from '../../parts/report-text.tsx';
import { linkTo } from '../../route.ts';

export function VanishedText({ note: { service, text } }: { readonly note: ServiceNote }) {
  return (
    <>
      <Icon name="deregistered" isNamed={false} />
      <div>
        <p>
          <a href={linkTo('services', service)}>
            <b>{service}</b>
          </a>
          <bdi>{reportText(text.startsWith(service) ? text.slice(service.length) : `: ${text}`)}</bdi>
        </p>
      </div>
    </>
  );
}
