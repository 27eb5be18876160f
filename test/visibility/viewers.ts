/** States who may see which instance. It uses no code of the product, so that it can disagree with that code. */

export const releasedEnvironments: readonly string[] = ['development', 'staging', 'production'];

export const furtherEnvironments: readonly string[] = [
  'staging-east',
  'development-ann',
  'pr-1-on-staging',
  'pr-2-on-staging',
  'bob-on-staging-east',
];

/** The facts about an instance that decide who sees it. */
export interface Place {
  readonly name: string;
  readonly environment?: string | undefined;
  readonly node?: string | undefined;
}

export interface Viewer {
  readonly title: string;
  /** The body that creates the viewer's token, without its name. */
  readonly rights: {
    readonly write?: readonly string[];
    readonly read_services?: readonly string[];
    readonly environments?: readonly string[];
    readonly node?: string;
  };
  /** The environments whose instances the viewer sees, besides the instances that have none. */
  readonly environments: readonly string[];
  /** A viewer with rules has a JWT that matches each of them. Its `rights` and `environments` are those of all rules. */
  readonly rules?: readonly Rule[];
}

type Rule = Pick<Viewer, 'rights' | 'environments'>;

function workload(title: string, ...rules: readonly Rule[]): Viewer {
  const all = (list: 'write' | 'read_services' | 'environments') => rules.flatMap(({ rights }) => rights[list] ?? []);
  const node = rules.find(({ rights }) => rights.node)?.rights.node;
  const lists = { write: all('write'), read_services: all('read_services'), environments: all('environments') };
  const environments = rules.flatMap((rule) => rule.environments);
  return { title, rights: { ...lists, ...(node && { node }) }, environments, rules };
}

const limited = { write: ['web'], read_services: ['billing', 'shared-*'] };
const everywhere = [...releasedEnvironments, ...furtherEnvironments];

export const plainViewer: Viewer = {
  title: 'a caller that names no further environment',
  rights: {},
  environments: releasedEnvironments,
};

/** The gate has at least one limited reader for each entrance. */
export const usualViewers: readonly Viewer[] = [
  plainViewer,
  { title: 'a reader in staging', rights: { ...limited, environments: ['staging'] }, environments: ['staging'] },
  workload(
    'a JWT that reads other services in each environment',
    { rights: { write: ['web'], read_services: ['shared-*'], environments: ['staging'] }, environments: ['staging'] },
    { rights: { read_services: ['billing'], environments: ['production'] }, environments: ['production'] },
  ),
  {
    title: 'a reader in a preview',
    rights: { ...limited, environments: ['bob-on-staging-east'] },
    environments: ['bob-on-staging-east', 'staging-east'],
  },
  { title: 'a reader on a node', rights: { ...limited, node: 'host-a' }, environments: everywhere },
];

export const furtherViewers: readonly Viewer[] = [
  {
    title: 'a caller whose token names one further environment',
    rights: { write: ['web'], environments: ['staging-east'] },
    environments: [...releasedEnvironments, 'staging-east'],
  },
  { title: 'a reader of some services', rights: limited, environments: everywhere },
  {
    title: 'a reader in production and in a pattern of previews',
    rights: { ...limited, environments: ['production', 'pr-*-on-staging'] },
    environments: ['production', 'pr-1-on-staging', 'pr-2-on-staging', 'staging'],
  },
  workload('a JWT in a preview', {
    rights: { ...limited, environments: ['pr-1-on-staging'] },
    environments: ['pr-1-on-staging', 'staging'],
  }),
  workload(
    'a JWT of a node that reads one service in every environment',
    { rights: { write: ['web'], read_services: ['billing'], node: 'host-a' }, environments: everywhere },
    { rights: { read_services: ['shared-*'], environments: ['staging-east'] }, environments: ['staging-east'] },
  ),
];

export const isLimited = ({ rights }: Viewer): boolean => rights.read_services !== undefined;

/** Whether the viewer may look up a service by this name. */
export function mayName({ rights: { read_services, write = [], node } }: Rule, name: string): boolean {
  if (!read_services || name === 'manifest' || (name === 'manifest-agent' && node)) return true;
  return [...read_services, ...write].some((pattern) => new RegExp(`^${pattern.replace('*', '.*')}$`).test(name));
}

export function sees(viewer: Viewer, { name, environment, node }: Place): boolean {
  if (name === 'manifest-agent' && isLimited(viewer)) return node === viewer.rights.node;
  return (viewer.rules ?? [viewer]).some(
    (rule) => mayName(rule, name) && (environment === undefined || rule.environments.includes(environment)),
  );
}

/** The reads that return instances. A limited reader may use them, and gets only what it sees. */
export const lookups: readonly string[] = [
  'instances',
  'instancesOfEach',
  'list',
  'listing',
  'capabilities',
  'history',
  'watch',
  'follow',
];

/** A limited reader may also use these reads. All others are reports, including each read that is added later. */
export const otherOpenReads: readonly string[] = [
  'readKeys',
  'readKeysAtomically',
  'readSessions',
  'awaitClaim',
  'whoAmI',
  'status',
  'directory',
  'health',
  'mcpMessage',
];
