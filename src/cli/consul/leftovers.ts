import { z } from 'zod';
import type { HealthEntry } from '../../shared/consul/imported.ts';
import { type ConsulApi, type ConsulResponse, readBody } from '../../sync/consul/consul-api.ts';

/** Finds what a Consul has besides its services and keys. It reads only names, and never the secret of a token. */

interface Kind {
  readonly title: string;
  readonly paths: readonly string[];
  /** Turns a response into one name for each object. */
  readonly names: z.ZodType<readonly string[]>;
  /** What happens to a program that depends on these objects. */
  readonly effect: string;
  /** How many names the warning shows, if not the usual few. */
  readonly maxShown?: number;
}

const maxShownNames = 5;

/** Names each object of a list by the first of these fields that is not empty. */
const namedBy = (...fields: readonly string[]) =>
  z
    .array(z.record(z.string(), z.unknown()))
    .transform((list) => list.map((each) => String(fields.map((field) => each[field]).find(Boolean) ?? '')));

/** Consul sets the keys that begin with `consul-` itself. */
const nodeMetaKeys = z
  .array(z.object({ Meta: z.record(z.string(), z.unknown()).nullish() }))
  .transform((nodes) => [...new Set(nodes.flatMap(({ Meta }) => Object.keys(Meta ?? {})))])
  .transform((keys) => keys.filter((key) => !key.startsWith('consul-')));

const configKinds = ['service-defaults', 'proxy-defaults', 'service-resolver', 'service-router', 'service-splitter'];

const tokens: Kind = {
  title: 'ACL tokens',
  paths: ['/v1/acl/tokens'],
  names: namedBy('Description', 'AccessorID'),
  effect: 'Manifest has its own tokens: see docs/access.md.',
};

const kinds: readonly Kind[] = [
  {
    title: 'sessions',
    paths: ['/v1/session/list'],
    names: namedBy('Name', 'ID'),
    effect: 'Their programs create new sessions in Manifest. Move all programs that share a lock together.',
  },
  {
    title: 'prepared queries',
    paths: ['/v1/query'],
    // Manifest responds to every name of a query, so no later error would reveal a lost query.
    maxShown: Number.POSITIVE_INFINITY,
    names: namedBy('Name', 'ID'),
    effect:
      'In Manifest, NAME.query.consul finds the nearest instances of the service NAME, whatever the query defined.',
  },
  {
    title: 'keys of node meta',
    paths: ['/v1/catalog/nodes'],
    names: nodeMetaKeys,
    effect: 'A node has meta only with a host agent, which reads it from the files of its host.',
  },
  {
    title: 'intentions',
    paths: ['/v1/connect/intentions'],
    names: namedBy('DestinationName'),
    effect: 'Manifest has no service mesh.',
  },
  {
    title: 'configuration entries',
    paths: configKinds.map((kind) => `/v1/config/${kind}`),
    names: namedBy('Name'),
    effect: 'Manifest has no service mesh.',
  },
  {
    title: 'other datacenters',
    paths: ['/v1/catalog/datacenters'],
    // Consul sorts them by distance, so its own datacenter is the first.
    names: z.array(z.string()).transform((names) => names.slice(1)),
    effect: 'A cluster of Manifest is one datacenter. Run a cluster in each, and connect them with "sync manifest".',
  },
];

/** One warning for each kind of object that the import does not copy. A read that fails becomes a warning too. */
export async function leftoversIn(consul: ConsulApi, entries: readonly HealthEntry[]): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const kind of kinds) warnings.push(...warningsAbout(kind, await responsesOf(consul, kind)));
  const ofNodes = entries.flatMap(({ Checks }) => Checks.filter(({ ServiceID }) => ServiceID === ''));
  const checkIds = [...new Set(ofNodes.map(({ CheckID }) => CheckID))].filter((id) => id !== 'serfHealth');
  warnings.push(
    ...notCopied('checks of nodes', checkIds, 'A node has checks only with a host agent, which runs them.'),
  );
  const ofTokens = await responsesOf(consul, tokens);
  warnings.push(...warningsAbout(tokens, ofTokens));
  if (ofTokens.some(({ status, text }) => status === 403 || (status === 200 && text.includes('AccessorID')))) {
    warnings.push('Consul has ACLs, and hides what CONSUL_HTTP_TOKEN must not read. It can have more keys than these.');
  }
  return warnings;
}

async function responsesOf(consul: ConsulApi, { paths }: Kind): Promise<readonly ConsulResponse[]> {
  const responses: ConsulResponse[] = [];
  for (const path of paths) responses.push(await consul.attempt({ method: 'GET', path }));
  return responses;
}

function warningsAbout(
  { title, names, effect, maxShown }: Kind,
  responses: readonly ConsulResponse[],
): readonly string[] {
  // Consul responds with 404 if it does not know the path, and with these texts if a feature is turned off.
  const hasNone = ({ status, text }: ConsulResponse) =>
    status === 404 || /^(null\s*$|ACL support disabled|Connect must be enabled)/.test(text);
  const found: string[][] = [];
  for (const response of responses.filter((each) => !hasNone(each))) {
    const list = readBody(response, names);
    const why = response.status === 0 ? response.text : `status ${response.status}`;
    if (!list) return [`Consul did not list its ${title} (${why}). If it has any, they are not copied. ${effect}`];
    found.push([...list]);
  }
  return notCopied(title, found.flat(), effect, maxShown);
}

function notCopied(title: string, names: readonly string[], effect: string, maxShown?: number): readonly string[] {
  return names.length === 0 ? [] : [`Not copied: ${title} ${namesText(names, maxShown)}. ${effect}`];
}

/** Formats the number of the names and the first few of them, such as `(2): "a", "b"`. */
export function namesText(names: readonly string[], maxShown: number = maxShownNames): string {
  const shown = names.slice(0, maxShown).map((name) => JSON.stringify(name.slice(0, 100)));
  const more = names.length > shown.length ? ', …' : '';
  return `(${names.length}): ${shown.join(', ')}${more}`;
}
