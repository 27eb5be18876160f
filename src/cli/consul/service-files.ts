import { isObject } from '../../shared/base/is-object.ts';
import { placeIn } from '../../shared/base/text/saved-text.ts';
import {
  checkBodyOf,
  definitionKeys,
  hasAny,
  listIn,
  type Mistake,
  parseObjects,
  plain,
  refuseWrongBlocks,
  type ServiceBody,
  serviceBodyOf,
  textIn,
  valueIn,
  type Written,
  withCheck,
  without,
  withoutEffect,
} from '../../shared/consul/file-definitions.ts';
import type { HclDocument } from '../../shared/consul/hcl/parser.ts';
import type { InputFile } from '../apply/input-files.ts';
import { usageError } from '../terminal/exit-codes.ts';

/** Recognises the configuration files of a Consul agent, and collects their services for `apply`. */

/** One service of a file. */
export interface FileService extends ServiceBody {
  readonly source: string;
  /** Why the service must not be registered, even if its body is valid. */
  readonly refusal?: string;
}

export interface ConsulFiles {
  readonly services: readonly FileService[];
  /** Everything that the files have and `services` does not. No warning quotes a setting's value, which can be secret. */
  readonly warnings: readonly string[];
}

/** All lists have the spelling that `plain` returns. */
const onlyInManifest = ['interfaces', 'interface', 'version', 'metadata', 'permanent', 'ttl'];
const onlyInConsul = ['port', 'ports', 'address', 'tags', 'meta', 'check', 'weights', 'connect', 'kind', 'token'];
const commonSettings = ['server', 'datacenter', 'datadir', 'nodename', 'bindaddr', 'retryjoin', 'acl', 'watches'];

/** A file that fits both formats, such as `{"services": [{"name": "a"}]}`, is Consul's only beside one that clearly is. */
export function filesOfConsul(files: readonly InputFile[]): readonly InputFile[] {
  const owners = files.map(ownerOf);
  return owners.includes('consul') ? files.filter((_, at) => owners[at] !== 'manifest') : [];
}

function ownerOf({ format, documents: [document] }: InputFile): 'consul' | 'manifest' | 'unclear' {
  if (format === 'hcl') return 'consul';
  if (format === 'yaml' || !isObject(document)) return 'manifest';
  const services = [...listIn(document, 'services'), ...listIn(document, 'service')].filter(isObject);
  const checks = services.flatMap((service) => listIn(service, 'checks')).filter(isObject);
  const isNative = (object: Written) => hasAny(object, onlyInManifest);
  if (services.some(isNative) || checks.some((check) => 'type' in check)) return 'manifest';
  if (services.length === 0 && isNative(document)) return 'manifest';
  if (services.length === 0 && 'name' in document) return isConsulBody(document) ? 'consul' : 'manifest';
  const isClear =
    'Name' in document ||
    checks.length > 0 ||
    hasAny(document, ['service', 'check', 'checks', ...commonSettings]) ||
    services.some((service) => 'Name' in service || hasAny(service, onlyInConsul));
  return isClear ? 'consul' : 'unclear';
}

/** A port alone does not decide, because people also write it by mistake in a registration for Manifest. */
function isConsulBody(document: Written): boolean {
  const checks = listIn(document, 'checks').filter(isObject);
  if (checks.some((check) => 'type' in check)) return false;
  return checks.length > 0 || hasAny(without(document, ['port']), onlyInConsul);
}

/** @throws CommandError */
export function servicesInConsulFiles(files: readonly InputFile[]): ConsulFiles {
  const warnings: string[] = [];
  const byId = new Map<string, FileService>();
  const separateChecks: (readonly [source: string, check: Written])[] = [];
  for (const { source, documents, hcl } of files) {
    const [document] = documents;
    if (!isObject(document)) continue;
    const notObjects: Mistake = (problem) => usageError(`${source}: ${problem}. Nothing was applied.`);
    if (hcl) refuseWrongBlocks(document, hcl, mistakeInHcl(hcl, source));
    // A JSON file with a top-level name is the body of a request, as people keep it for curl.
    const agent = !hcl && hasAny(document, ['name']) ? { service: document } : document;
    const settings = Object.keys(agent).filter((key) => !definitionKeys.includes(plain(key)));
    if (settings.length > 0)
      warnings.push(`${source}: these settings of the agent were skipped: ${settings.join(', ')}.`);
    for (const given of parseObjects(agent, 'service', notObjects)) {
      const service = { source, ...serviceBodyOf(given, notObjects) };
      const earlier = byId.get(service.id);
      if (earlier)
        warnings.push(`${source}: the service "${service.id}" replaces one with that id in ${earlier.source}.`);
      warnings.push(...warnOfUnusedFields(given, service, notObjects));
      byId.set(service.id, service);
    }
    separateChecks.push(...parseObjects(agent, 'check', notObjects).map((check) => [source, check] as const));
  }
  for (const [source, check] of separateChecks) warnings.push(...attachCheck(check, source, byId));
  return { services: [...byId.values()], warnings };
}

function warnOfUnusedFields(given: Written, { source, id }: FileService, notObjects: Mistake): string[] {
  const warnings: string[] = [];
  const lost = Object.keys(given).filter((key) => withoutEffect.includes(plain(key)) && given[key]);
  if (lost.length > 0) warnings.push(`${source}: Manifest does not use ${lost.join(', ')} of "${id}".`);
  if (parseObjects(given, 'check', notObjects).some((check) => valueIn(check, 'tcpusetls') === true)) {
    warnings.push(`${source}: Manifest does not use tcp_use_tls of "${id}". The check only connects.`);
  }
  return warnings;
}

/**
 * Adds a check that stands outside of any service to its service in `byId`.
 * @returns a warning if the check is skipped
 */
function attachCheck(check: Written, source: string, byId: Map<string, FileService>): string[] {
  const [id, serviceId] = [textIn(check, 'id') || textIn(check, 'name'), textIn(check, 'serviceid')];
  const service = serviceId === '' ? undefined : byId.get(serviceId);
  if (service) {
    byId.set(serviceId, withCheck(service, checkBodyOf(check, id)));
    return [];
  }
  const neighbours = serviceId === '' ? [...byId.values()].filter((each) => each.source === source) : [];
  if (neighbours.length === 0) return [`${source}: the check "${id}" was skipped. ${whyUnattached(serviceId)}`];
  // In Consul, a failing check of the node takes its services out. Without the check, a dead instance would get traffic.
  const refusal = `The check "${id}" in this file has no service_id. ${whyUnattached('')}`;
  for (const each of neighbours) byId.set(each.id, { ...each, refusal });
  return [];
}

function whyUnattached(serviceId: string): string {
  return serviceId === ''
    ? 'Manifest has no checks of nodes. To keep the check, give it a service_id.'
    : `None of the files defines its service "${serviceId}". Apply the file of that service together with this one.`;
}

function mistakeInHcl(hcl: HclDocument, source: string): Mistake {
  return (problem, block) => {
    const place = placeIn(hcl.text, hcl.blocks.get(block)?.position ?? 0);
    return usageError(`${source} has a mistake at ${place}, so nothing was applied: ${problem}`);
  };
}
