import type { FilterParameter } from '../../../shared/model/queries/query-parameters.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { shortened } from '../../../shared/replicated/validation/json-values.ts';

/** Maps REST query parameters to the fields of the gRPC messages. Parameters that are not listed have the same name. */
const fieldOfParameter: Readonly<
  Record<Exclude<FilterParameter, 'metadata.KEY'> | 'metadata' | 'index' | 'from' | 'before' | 'type' | 'q', string>
> = {
  status: 'filter.status',
  tag: 'filter.tags',
  environment: 'filter.environment',
  include_environment: 'filter.include_environment',
  dependency: 'filter.dependency',
  interface: 'filter.interface_type',
  instance_id: 'filter.instance_id',
  leader: 'filter.leader',
  source: 'filter.source',
  datacenter: 'filter.datacenter',
  version: 'filter.version',
  region: 'filter.metadata.region',
  owner: 'filter.metadata.owner',
  metadata: 'filter.metadata',
  service: 'filter.services',
  name: 'filter.name_prefix',
  index: 'after_revision',
  from: 'after_revision',
  before: 'before_revision',
  type: 'types',
  q: 'text',
};

const ownNames: ReadonlyMap<string, string> = new Map(Object.entries(fieldOfParameter));

/**
 * Replaces the names of REST parameters in an error by the gRPC fields that the caller has set. This is needed because
 * gRPC queries are validated by the parsers of REST.
 */
export function inTermsOfMessages(error: RegistryError): RegistryError {
  const { code, message, field } = error;
  if (code !== 'invalid_parameter' || field === undefined) return error;
  const ownField = ownName(field);
  const ownMessage = withOwnHint(message.replace(field, () => ownField));
  return new RegistryError(code, ownMessage, { ...error, field: ownField });
}

/**
 * Shortens the field name in an error, which can contain a long key from the caller. Clients refuse a status above 8
 * KiB, or lose their connection.
 */
export function withShortField(error: RegistryError): RegistryError {
  const { code, message, field = '' } = error;
  const short = String(shortened(field));
  if (short === field) return error;
  const shortMessage = message.replace(field, () => short);
  return new RegistryError(code, shortMessage, { ...error, field: short });
}

const hint = '. Use ';

/**
 * Translates the parameter names in the final "Use a, b." of a message. A regular expression would take seconds for a
 * message that quotes a long text from the caller.
 */
function withOwnHint(message: string): string {
  const end = message.lastIndexOf(hint) + hint.length;
  if (end < hint.length) return message;
  return `${message.slice(0, end)}${message.slice(end, -1).split(', ').map(ownName).join(', ')}.`;
}

/** @param parameter a REST parameter, or a path into one, such as `tag.0` */
function ownName(parameter: string): string {
  const [name = ''] = parameter.split('.', 1);
  return (ownNames.get(name) ?? name) + parameter.slice(name.length);
}
