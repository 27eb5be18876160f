import { z } from 'zod';
import type { ManifestClient } from '../../client/index.ts';
import { type ConsulDefinition, parseService } from '../../consul/definitions.ts';
import { metaProblems, toRegistration } from '../../consul/mapping.ts';
import { nativeName } from '../../model/consul/native-names.ts';
import { RegistryError } from '../../model/errors.ts';
import type { InstanceRecord } from '../../model/records.ts';
import type { ConsulApi } from '../../sync/consul/consul-api.ts';
import { changedFields, differencesBetween, type FileDifference, hasHiddenParts } from '../apply/changed-fields.ts';
import { idRefusal } from '../apply/default-ids.ts';
import type { FileEntry } from '../apply/services-file.ts';
import { listedInstances, predicted, type Step, type StepOutcome } from '../apply/steps.ts';
import { validRegistration } from '../options/valid-registration.ts';
import { usageError } from '../terminal/exit-codes.ts';
import { agentSelf } from './connect.ts';
import type { FileService } from './service-files.ts';

/**
 * Applies the services of Consul's files. They are written through Consul's API, so that Consul's clients on this machine find
 * them by their own ids. They are compared through both APIs, because only the native one shows the definitions of checks.
 */

const agentServices = z.record(z.string(), z.record(z.string(), z.unknown()));
const agentChecks = z.record(z.string(), z.object({ Name: z.string(), Notes: z.string() }));

/** What Consul's API shows of the instances that this machine has registered. */
interface Shown {
  readonly services: z.infer<typeof agentServices>;
  readonly checks: z.infer<typeof agentChecks>;
}

interface ValidService extends FileService {
  readonly definition: ConsulDefinition;
  readonly entry: FileEntry;
}

/** Reads the instances that the services would replace. `client` and `api` must call the same member. */
export async function consulSteps(
  services: readonly FileService[],
  client: ManifestClient,
  api: ConsulApi,
): Promise<readonly Step[]> {
  if (services.length === 0) return [];
  const read = async <T>(path: string, schema: z.ZodType<T>): Promise<T> => {
    const value = await api.read(`/v1/agent/${path}`, schema);
    if (value !== null) return value;
    const hint = 'set --url to the REST address of a member of this release, and not to a gateway or to Consul';
    throw usageError(`${api.url} cannot take the files of Consul`, hint);
  };
  const { Agent, Address } = (await read('self', agentSelf)).Manifest;
  const shown = { services: await read('services', agentServices), checks: await read('checks', agentChecks) };
  const all = services.map((service) => validated(service, Agent, Address));
  const entries = all.flatMap((each) => ('entry' in each ? each.entry : []));
  const listed = await listedInstances(client, entries);
  return all.map((service) => {
    if (!('entry' in service)) return service;
    const { name, id } = service.entry.complete;
    const before = listed.get(`${name}/${id}`);
    const hasDefaultId = !Object.keys(service.body).some((key) => key.toLowerCase() === 'id');
    const complete = { ...service.entry.complete, id: service.id };
    const refusal = idRefusal({ ...service.entry, complete, hasDefaultId }, before, []);
    if (refusal) return failingStep(service, refusal);
    const differences = differencesOf(service.definition, shown);
    const changed = changedIn(service, differences, before, shown);
    const isNew = !Object.hasOwn(shown.services, service.id);
    const write = async (): Promise<StepOutcome> => {
      await register(service, api);
      if (isNew) return { result: 'created' };
      // An instance keeps its lease only if its registration is unchanged.
      const after = (await client.getInstances(name)).find((record) => record.id === id);
      return before && after?.lease_id === before.lease_id ? { result: 'unchanged' } : { result: 'changed', changed };
    };
    const predict = (): StepOutcome => (isNew ? { result: 'created' } : predicted(changed, differences));
    const warning = metaProblems(service.definition.meta).join(' ') || null;
    return { name, id, hasHiddenParts: hasHiddenParts(service.entry), warning, predict, write };
  });
}

/** Validates the service as a member would. @returns a step that fails, if the service is not valid */
function validated(service: FileService, agent: string, address: string): ValidService | Step {
  try {
    if (service.refusal) throw new RegistryError('validation_error', service.refusal);
    const definition = parseService(service.body, agent, address);
    const { body } = toRegistration(definition);
    return { ...service, definition, entry: { body, complete: validRegistration(body) } };
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    return failingStep(service, error.message);
  }
}

function failingStep(service: FileService, message: string): Step {
  const reject = (): never => {
    throw new RegistryError('validation_error', `${service.source}: ${message}`);
  };
  return { name: nativeName(service.name), id: service.id, hasHiddenParts: false, predict: reject, write: reject };
}

/** The file is the whole definition, so checks that it no longer has are removed. @throws RegistryError for this service only */
async function register({ body, source }: FileService, api: ConsulApi): Promise<void> {
  const query = new URLSearchParams({ 'replace-existing-checks': 'true' });
  const response = await api.send({ method: 'PUT', path: '/v1/agent/service/register', query, body });
  if (response.status === 200) return;
  // A token can have the right to write some of the services only.
  if (response.status !== 403) api.throwIfUnusable(response);
  const code = response.status === 403 ? 'forbidden' : 'validation_error';
  throw new RegistryError(code, `${source}: ${response.text.slice(0, 500)}`);
}

/** The fields have the names that they have in a file. */
function differencesOf(definition: ConsulDefinition, { services }: Shown): readonly FileDifference[] {
  const { id, name, address, port, tags, meta, weights, others } = definition;
  const shown = services[id] ?? {};
  const pairs = {
    name: [shown.Service, name],
    address: [shown.Address, address],
    port: [shown.Port, port],
    tags: [shown.Tags, tags],
    meta: [shown.Meta, meta],
    weights: [shown.Weights, { Passing: weights.passing, Warning: weights.warning }],
    tagged_addresses: [shown.TaggedAddresses, others.TaggedAddresses],
    ports: [shown.Ports, others.Ports],
    enable_tag_override: [shown.EnableTagOverride, others.EnableTagOverride ?? false],
  };
  return Object.entries(pairs).flatMap(([field, [from, to]]) => differencesBetween(field, from, to));
}

function changedIn(
  { definition, entry }: ValidService,
  differences: readonly FileDifference[],
  before: InstanceRecord | undefined,
  shown: Shown,
): readonly string[] {
  const hasOtherTexts = definition.checks.some(({ check: { id }, name, notes }) => {
    return shown.checks[id]?.Name !== name || shown.checks[id]?.Notes !== notes;
  });
  // The time of a TTL check is stored as the lease time of the instance.
  const hasOtherChecks = before && changedFields(entry, before).some((field) => field === 'checks' || field === 'ttl');
  const fields = new Set(differences.map(({ field }) => field.replace(/\..*/s, '')));
  return [...fields, ...(hasOtherTexts || hasOtherChecks ? ['checks'] : [])];
}
