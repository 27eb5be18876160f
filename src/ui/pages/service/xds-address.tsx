import { type XdsObstacle, xdsObstacleOf } from '../../../shared/model/xds/endpoint.ts';
import { isXdsLabel } from '../../../shared/model/xds/label.ts';
import { CopyButton } from '../../parts/copy.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import { type AddressProps, labelled } from './dns-name.tsx';
import './sections.css';

const reasons: Readonly<Record<XdsObstacle, string>> = {
  host_name: 'with a host name instead of an IP address',
  no_port: 'without a port in the gRPC address',
  no_interface: 'without a gRPC interface',
};

/** The page links to at most this many instances for each reason. */
const shownIds = 3;

/** Shows the address at which gRPC clients dial a service, and the instances that they miss. */
export function XdsAddress({ name, instances, consul }: AddressProps) {
  const obstacles = instances.map(({ interfaces }) => xdsObstacleOf(interfaces));
  // A service from Consul's API keeps its original name in xDS.
  const original = consul[0]?.Service.Service ?? name;
  const address = `xds:///${labelled(isXdsLabel(original) ? original : name)}`;
  return (
    <div class="xds-address">
      <p>
        <span class="soft">gRPC clients dial</span> <code>{address}</code>{' '}
        <CopyButton text={address} what="the xDS address" />
      </p>
      {Object.entries(reasons).map(([obstacle, reason]) => {
        const omitted = instances.filter((_, i) => obstacles[i] === obstacle);
        if (omitted.length === 0) return null;
        return (
          <p key={obstacle} class="soft">
            xDS omits {counted(omitted.length, 'instance')} {reason}:{' '}
            {omitted.slice(0, shownIds).map(({ id }, i) => [
              i > 0 && ', ',
              <a key={id} href={linkTo('services', name, { instance: id })}>
                {id}
              </a>,
            ])}
            {omitted.length > shownIds && ` and ${count(omitted.length - shownIds)} more`}
          </p>
        );
      })}
    </div>
  );
}
