import { formatDuration } from '../../../shared/base/text/formats.ts';
import { respondingUrl } from '../../live/freshness.ts';
import { useView } from '../../live/use-view.ts';
import { imports } from '../../parts/client-imports.ts';
import { Commands } from '../../parts/commands.tsx';
import { Icon } from '../../parts/icon.tsx';
import { Since } from '../../parts/time.tsx';
import { linkTo } from '../../route.ts';

interface EmptyProps {
  /**
   * When the registry began without data, which helps a user who expected the services of an earlier registry. It is
   * `null` if the history has older changes.
   */
  readonly beganAt: string | null;
}

/** The page for a registry without services. It shows how to register a service. */
export function Empty({ beganAt }: EmptyProps) {
  return (
    <div class="empty">
      <h1>{beganAt === null ? 'No services are registered.' : 'No services registered yet.'}</h1>
      <p>Run one of these examples. The service appears here immediately.</p>
      <Commands title="Register a service" programs={registrations(respondingUrl.value)} />
      <p class="soft waiting links">
        {beganAt === null ? (
          <>
            Waiting for a registration at {respondingUrl.value}. See the <a href={linkTo('timeline')}>timeline</a> for
            services that were registered before.
          </>
        ) : (
          <>
            Waiting for the first registration at {respondingUrl.value}. This registry began{' '}
            <Since time={beganAt} suffix=" ago" /> without data.
          </>
        )}
      </p>
      <Lease />
    </div>
  );
}

/** Explains the lease times. It reads the registry's defaults from the members' own registrations. */
function Lease() {
  const { value: members } = useView('getInstances', ['manifest', {}]);
  const ttl = members?.[0]?.ttl;
  if (!ttl) return null;
  return (
    <>
      <h2>Then send a heartbeat every {formatDuration(ttl.heartbeat_interval, 'exact')}</h2>
      <ol>
        <li>
          <Icon name="up" isNamed={false} /> <b>up</b>
          <p>Clients can discover it.</p>
        </li>
        <li>
          <Icon name="unhealthy" isNamed={false} /> <b>unhealthy</b>
          <p>
            {formatDuration(ttl.unhealthy_after, 'exact')} without a heartbeat. Clients get healthy instances first.
          </p>
        </li>
        <li>
          <Icon name="missing" isNamed={false} /> <b>removed</b>
          <p>{formatDuration(ttl.remove_after, 'exact')} without a heartbeat. Register it again to restore it.</p>
        </li>
      </ol>
    </>
  );
}

/** Returns the same example registration for each client. All examples except curl also keep sending heartbeats. */
export function registrations(url: string): Readonly<Record<string, string>> {
  return {
    curl: `curl ${url}/v1/services -H 'content-type: application/json' -d '
  {"name": "billing", "id": "billing-1", "version": "1.0.0",
   "interfaces": {"REST": "http://localhost:9000"}}'
# a heartbeat, to be repeated
curl -X PUT ${url}/v1/services/billing/billing-1/heartbeat`,
    CLI: `${imports.CLI}
npx chora-manifest register billing --version 1.0.0 --url ${url} \\
  --interface REST=http://localhost:9000 --keep-alive -- \\
  python3 -m http.server 9000 --bind localhost`,
    Python: `${imports.Python}

client = ManifestClient("${url}")
with client.registered("billing", "1.0.0", {"REST": "http://localhost:9000"}):
    input("Registered. Press Enter to deregister.")`,
    TypeScript: `${imports.TypeScript}

const client = new ManifestClient('${url}');
const billing = { name: 'billing', version: '1.0.0', interfaces: { REST: 'http://localhost:9000' } };
await client.keepRegistered(billing);`,
  };
}
