import { isObject } from '../../shared/base/is-object.ts';
import { Fields, invalid } from '../../shared/consul/fields.ts';
import { listIn, textIn, valueIn, type Written } from '../../shared/consul/file-definitions.ts';
import { checkJson } from '../../shared/replicated/validation/json-values.ts';
import type { ConfiguredWatch, Remark } from './agent-config.ts';
import type { ConfigFile } from './config-file.ts';
import { located, parseToken } from './definitions.ts';

const commonFields = ['type', 'args', 'handler', 'handler_type', 'token', 'datacenter', 'stale'];

const fieldsOfType: Readonly<Record<ConfiguredWatch['type'], readonly string[]>> = {
  service: ['service', 'tag', 'passingonly', 'filter'],
  services: ['filter'],
  checks: ['service', 'state', 'filter'],
  key: ['key'],
  keyprefix: ['prefix'],
};

const checkStates = ['any', 'passing', 'warning', 'critical'];

const unsupportedTypes = ['nodes', 'event', 'connect_roots', 'connect_leaf', 'agent_service'];

/** Returns the watches of a file that the agent can run, and adds the others to `notSupported`. @throws ConfigError */
export function parseWatches(file: ConfigFile, notSupported: Remark[]): readonly ConfiguredWatch[] {
  return listIn(file.root, 'watches').flatMap((written) => {
    if (!isObject(written)) throw file.mistake('watches must be a list of objects', file.root, 'watches');
    const [type, place] = [textIn(written, 'type'), file.placeOf(written)];
    const skipped = (reason: string) => {
      notSupported.push({ ...place, text: `This watch is not run. ${reason}` });
      return [];
    };
    const types = 'service, services, checks, key or keyprefix';
    if (unsupportedTypes.includes(type)) return skipped(`Its type is ${type}, and not ${types}.`);
    if (!isWatchType(type)) throw file.mistake(`The type of a watch must be ${types}`, written, 'type');
    if (textIn(written, 'handlertype') === 'http')
      return skipped('The agent has no HTTP handlers. Use args with curl.');
    return located(file, written, () => {
      checkJson(written);
      const fields = new Fields(written, [...commonFields, ...fieldsOfType[type]]);
      return {
        ...place,
        type,
        path: buildPath(type, fields, written),
        args: parseArgs(fields),
        ...parseToken(file, written),
      };
    });
  });
}

function isWatchType(type: string): type is ConfiguredWatch['type'] {
  return Object.hasOwn(fieldsOfType, type);
}

/** `handler` is the older form, which is a command for the shell. */
function parseArgs(fields: Fields): readonly string[] {
  if (fields.has('handler') === fields.has('args')) {
    throw invalid('A watch needs either args or handler. Write args = ["PROGRAM", "ARGUMENT"].');
  }
  return fields.has('args') ? fields.texts('args') : ['/bin/sh', '-c', fields.text('handler')];
}

function parseState(fields: Fields): string {
  if (fields.has('service') && fields.has('state'))
    throw invalid('A watch of checks cannot have both service and state. Remove one, or use filter.');
  const state = fields.text('state') || 'any';
  if (checkStates.includes(state)) return state;
  throw invalid(`The state of a watch must be one of ${checkStates.join(', ')}.`);
}

function buildPath(type: ConfiguredWatch['type'], fields: Fields, written: Written): string {
  const required = (name: string) => {
    if (!fields.has(name)) throw invalid(`This watch needs the field ${name}.`);
    return fields
      .text(name)
      .replace(/^\//, '')
      .split('/')
      .map((part) => encodeURIComponent(part))
      .join('/');
  };
  const state = type === 'checks' && parseState(fields);
  const path = {
    service: () => `/v1/health/service/${required('service')}`,
    services: () => '/v1/catalog/services',
    checks: () => (fields.has('service') ? `/v1/health/checks/${required('service')}` : `/v1/health/state/${state}`),
    key: () => `/v1/kv/${required('key')}`,
    keyprefix: () => `/v1/kv/${required('prefix')}`,
  }[type]();
  const query = new URLSearchParams();
  if (type === 'keyprefix') query.set('recurse', '');
  const tags = typeof valueIn(written, 'tag') === 'string' ? [fields.text('tag')] : fields.texts('tag');
  for (const tag of tags) if (tag !== '') query.append('tag', tag);
  // A handler can report failures, so it gets the failed instances in spite of `hide_failed`.
  if (type === 'service') query.set('passing', fields.flag('passingonly') ? '1' : 'false');
  if (fields.flag('stale')) query.set('stale', '');
  if (fields.has('filter')) query.set('filter', fields.text('filter'));
  if (fields.has('datacenter')) query.set('dc', fields.text('datacenter'));
  return query.size > 0 ? `${path}?${query}` : path;
}
