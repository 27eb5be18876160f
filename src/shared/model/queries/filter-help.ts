import type { FilterParameter } from './query-parameters.ts';

interface FilterHelp {
  /** The command-line flag for this filter, and the placeholder for its value in `--help`. */
  readonly option: { readonly flag: string; readonly value: string };
  readonly repeatable?: true;
  /** The text that follows the flag in `--help`. The API reference turns it into a sentence. */
  readonly description: string;
}

/** The flag and the help text of each filter. They have their own table, so that browsers do not load them. */
export const filterHelp: Readonly<Record<FilterParameter, FilterHelp>> = {
  status: {
    option: { flag: 'status', value: 'STATUS' },
    description:
      'only instances that are up, unhealthy or unknown; in changes also down. The value serving selects the instances to call: those that are up or presumed, and do not drain',
  },
  tag: {
    option: { flag: 'tag', value: 'TAG' },
    repeatable: true,
    description: 'only instances with this tag; repeat it to require up to 16 tags',
  },
  environment: {
    option: { flag: 'environment', value: 'NAME' },
    description: 'only instances with this environment, such as production or staging-qa',
  },
  include_environment: {
    option: { flag: 'include-environment', value: 'NAME' },
    description:
      'also the instances of this further environment, such as pr-12-on-staging, and of its base; * includes all environments. With production in both filters, also the instances without an environment',
  },
  dependency: {
    option: { flag: 'dependency', value: 'SERVICE' },
    description: 'only instances that depend on this service',
  },
  interface: {
    option: { flag: 'interface', value: 'TYPE' },
    description: 'only instances with this type of interface, such as gRPC',
  },
  instance_id: {
    option: { flag: 'instance', value: 'ID' },
    description: 'only instances with this id',
  },
  version: {
    option: { flag: 'version', value: 'RANGE' },
    description:
      'only this version or range of versions, such as ^1.2 or ">=2 <4". A range omits pre-releases such as 1.2.0-rc.1, unless it names one of the same version',
  },
  region: {
    option: { flag: 'region', value: 'NAME' },
    description: 'only instances with this region in their metadata',
  },
  owner: { option: { flag: 'owner', value: 'NAME' }, description: 'only instances of this owner' },
  'metadata.KEY': {
    option: { flag: 'metadata', value: 'KEY=VALUE' },
    repeatable: true,
    description:
      'only instances with this value under KEY in the metadata; a list must contain it; can be repeated for up to 16 keys',
  },
  leader: {
    option: { flag: 'leader', value: 'true|false' },
    description: 'with true, only the elected leaders of services; with false, only the other instances',
  },
  source: {
    option: { flag: 'source', value: 'NAME' },
    description: 'only instances that this source owns',
  },
  datacenter: {
    option: { flag: 'datacenter', value: 'NAME' },
    description:
      'the region to read instead of the local one: its name, all (or *) for all regions, or nearest for the nearest region that has a usable instance of the service',
  },
  service: {
    option: { flag: 'service', value: 'NAME' },
    repeatable: true,
    description: 'only this service; repeat it for up to 256 services',
  },
  name: {
    option: { flag: 'name', value: 'PREFIX' },
    description: 'only services whose name starts with this prefix',
  },
};
