import { z } from 'zod';
import { defaultDatacenter } from '../../shared/replicated/datacenters.ts';
import * as schema from './option-schemas.ts';
import type { OptionSpec } from './option-spec.ts';

const section = 'Checks, DNS and Consul';

/** The options for programs that do not use Manifest's own API: health checks, DNS and Consul's API. */
export const discoveryOptions = [
  {
    name: 'check-allow',
    key: 'checkAllow',
    inheritance: 'inherited',
    section,
    schema: schema.networks,
    fallback: '',
    placeholder: 'CIDR,…',
    description:
      'further networks that health checks may probe. By default, a check may probe only the machine that registered it. A client with a token may also have the hosts of its instance probed',
  },
  {
    name: 'check-only',
    key: 'checkOnly',
    inheritance: 'inherited',
    section,
    schema: schema.networks,
    fallback: '',
    placeholder: 'CIDR,…',
    description:
      'the only networks that health checks may probe, whoever registers them. This option limits the targets, and allows no further ones. Default: no limit',
  },
  {
    name: 'trusted-proxies',
    key: 'trustedProxies',
    inheritance: 'inherited',
    section,
    schema: schema.networks,
    fallback: '',
    placeholder: 'CIDR,…',
    description:
      "networks of the proxies whose X-Forwarded-For header is trusted. The header identifies the client's machine for health checks",
  },
  {
    name: 'dns-port',
    key: 'dnsPort',
    inheritance: 'inherited',
    section,
    schema: schema.optionalPort,
    fallback: '',
    placeholder: 'PORT',
    description: 'port for DNS over UDP and TCP, usually 8600. Default: no DNS',
  },
  {
    name: 'dns-allow',
    key: 'dnsAllow',
    inheritance: 'inherited',
    section,
    schema: schema.networks,
    fallback: '',
    placeholder: 'CIDR,…',
    description:
      'networks whose clients may use DNS; required if reads need a token, because DNS has no tokens. Default: all networks',
  },
  {
    name: 'datacenter',
    key: 'datacenter',
    inheritance: 'inherited',
    section,
    schema: z
      .string()
      .regex(
        /^[a-z0-9_-]{1,63}$/,
        'must hold 1 to 63 lowercase letters, digits, hyphens and underscores, such as "dc1"',
      ),
    fallback: defaultDatacenter,
    placeholder: 'NAME',
    description:
      "name of this cluster as a region, also in Consul's API and in DNS; it is independent of the --region in the metadata of an instance",
  },
  {
    name: 'default-environment',
    key: 'defaultEnvironment',
    inheritance: 'inherited',
    section,
    schema: schema.optionalEnvironment,
    fallback: '',
    placeholder: 'NAME',
    description:
      "environment that a name without one means in DNS, xDS and Consul's API, such as production or staging-qa. Such a name still finds the instances that have no environment, and any value but production shares those with all environments. The value all finds all standard environments together. Default: production if it has the service or keeps its name",
  },
  {
    name: 'consul-ids',
    key: 'consulIds',
    inheritance: 'inherited',
    section,
    schema: schema.oneOf(['agent', 'cluster']),
    fallback: 'agent',
    placeholder: 'agent|cluster',
    description:
      "whether a service id in Consul's API is unique per source address (`agent`) or in the whole cluster (`cluster`). Use `cluster` if the addresses of clients change",
  },
] as const satisfies readonly OptionSpec[];
