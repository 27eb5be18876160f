/** Reads `service_defaults`, with which an operator gives a check and meta to the services of a name. */

import { isObject } from '../../shared/base/is-object.ts';
import { parseMeta } from '../../shared/consul/definitions.ts';
import { Fields, invalid } from '../../shared/consul/fields.ts';
import { listIn, plain, valueIn, type Written } from '../../shared/consul/file-definitions.ts';
import { metaProblems } from '../../shared/consul/mapping.ts';
import { environmentKey } from '../../shared/replicated/consul/meta.ts';
import { nearestName } from '../../shared/replicated/validation/nearest-name.ts';
import { readDefaultCheck } from '../services/service-defaults.ts';
import type { DefaultCheck, Remark, ServiceDefault } from './agent-config.ts';
import type { ConfigFile } from './config-file.ts';
import { located } from './definitions.ts';

const entryFields = ['name', 'check', 'meta', 'one_id_per_address', 'hide_failed'];

const probeFields = [
  'type',
  'interval',
  'timeout',
  'failures_before_critical',
  'failures_before_warning',
  'success_before_passing',
  'deregister_critical_service_after',
];
const requestFields = [...probeFields, 'path', 'tls_skip_verify', 'tls_server_name'];

/** No type has `header` or `body`, because the program chooses the address to which they would be sent. */
const fieldsOfType: Readonly<Record<DefaultCheck['type'], readonly string[]>> = {
  tcp: probeFields,
  http: requestFields,
  https: requestFields,
  grpc: [...requestFields, 'grpc_use_tls'],
  h2ping: [...probeFields, 'tls_skip_verify', 'tls_server_name', 'h2ping_use_tls'],
  none: ['type'],
};

/** A mistake in one of these entries would silently leave a service without its minimum or its dependencies. */
const guardingKeys = ['min_up', 'dependencies'];

/** Returns the entries of one file, and adds to `warnings`. @throws ConfigError */
export function parseServiceDefaults(file: ConfigFile, warnings: Remark[]): readonly ServiceDefault[] {
  return parseBlocks(file, file.root, 'service_defaults').map((entry) => {
    refuseOtherFields(file, entry, entryFields, 'An entry of service_defaults');
    const fields = new Fields(entry, entryFields, 'service_defaults.');
    const [check, second] = parseBlocks(file, entry, 'check');
    if (second) throw file.mistake('An entry of service_defaults can have only one check', second);
    const name = located(file, entry, () => parseName(fields));
    const oneIdPerAddress = located(file, entry, () => fields.flag('one_id_per_address'));
    const hideFailed = located(file, entry, () => fields.flag('hide_failed'));
    const meta = parseBlocks(file, entry, 'meta').flatMap((block) => parseDefaultMeta(file, block, warnings));
    return {
      name,
      meta: located(file, entry, () => parseMeta(Object.fromEntries(meta), 'meta')),
      ...(check && { check: parseDefaultCheck(file, check) }),
      ...(fields.isSet('one_id_per_address') && { oneIdPerAddress }),
      ...(fields.isSet('hide_failed') && { hideFailed }),
    };
  });
}

function parseBlocks(file: ConfigFile, parent: Written, key: string): readonly Written[] {
  const blocks = listIn(parent, plain(key));
  if (blocks.every(isObject)) return blocks;
  throw file.mistake(`${key} must be a block in { }`, parent, key);
}

function refuseOtherFields(file: ConfigFile, block: Written, fields: readonly string[], subject: string): void {
  const known = new Set(fields.map(plain));
  const other = Object.keys(block).find((key) => block[key] !== null && !known.has(plain(key)));
  if (other === undefined) return;
  const meant = nearestName(other, fields, 2);
  const advice = meant ? `Write "${meant}"` : `Use only ${fields.join(', ')}`;
  throw file.mistake(`${subject} cannot have "${other.slice(0, 100)}". ${advice}`, block, other);
}

function parseName(fields: Fields): string {
  const name = fields.text('name').toLowerCase();
  if (name.includes(',')) throw invalid('service_defaults.name takes only one name. Write one entry for each name.');
  if (name !== '' && !name.slice(0, -1).includes('*')) return name;
  throw invalid('service_defaults.name must be the name of a service, or the start of names followed by "*".');
}

function parseDefaultMeta(file: ConfigFile, block: Written, warnings: Remark[]): (readonly [string, string])[] {
  return Object.entries(block).map(([key, value]) => {
    const field = `service_defaults.meta.${key.slice(0, 128)}`;
    const mistake = (problem: string) => file.mistake(`${field} ${problem}`, block, key);
    if (typeof value !== 'string') throw mistake('must be a string. Put the value in double quotes');
    if (['environment', environmentKey].includes(key.toLowerCase()))
      throw mistake("cannot be a default, because it would move the service out of its callers' reach. Remove it");
    if (key.startsWith('manifest_')) throw mistake('cannot be a default, because Manifest uses that key. Remove it');
    const meant = guardingKeys.includes(key) ? null : nearestName(key.toLowerCase(), guardingKeys);
    if (meant) warnings.push({ ...file.placeOf(block, key), text: `${field} has no effect. You may mean "${meant}".` });
    // The warning about a key such as `env` recommends the key `environment`, which a default cannot have.
    const problems = key.toLowerCase() === 'env' ? [] : metaProblems({ [key]: value });
    for (const problem of problems) {
      if (guardingKeys.includes(key)) throw mistake(`has a mistake. ${problem.replace(/\.$/, '')}`);
      warnings.push({ ...file.placeOf(block, key), text: `${field} has a mistake. ${problem}` });
    }
    return [key, value];
  });
}

function parseDefaultCheck(file: ConfigFile, block: Written): DefaultCheck {
  const type = valueIn(block, 'type');
  if (!isCheckType(type))
    throw file.mistake('service_defaults.check.type must be tcp, http, https, grpc, h2ping or none', block, 'type');
  refuseOtherFields(file, block, fieldsOfType[type], `A check of the type ${type} in service_defaults`);
  const check = { ...block, type };
  if (type === 'none') return check;
  located(file, block, () => {
    const fields = new Fields(block, fieldsOfType[type], 'service_defaults.check.');
    if (!/^(\/[!-~]*)?$/.test(fields.text('path')))
      throw invalid('service_defaults.check.path must begin with "/", and have only ASCII characters without spaces.');
    if (fields.seconds('interval') === 0) throw invalid('service_defaults.check.interval must be set, such as "5s".');
    // A wrong guess would fail every healthy instance of the service.
    if (type === 'h2ping' && !fields.isSet('h2ping_use_tls'))
      throw invalid('service_defaults.check.h2ping_use_tls must be set: true if the service uses TLS, or else false.');
    readDefaultCheck(check, 'example', { host: 'localhost', port: 1 });
  });
  return check;
}

function isCheckType(type: unknown): type is DefaultCheck['type'] {
  return typeof type === 'string' && Object.hasOwn(fieldsOfType, type);
}
