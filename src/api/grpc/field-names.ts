import { RegistryError } from '../../model/errors.ts';
import type { FilterParameter } from '../../model/queries/query-parameters.ts';
import { shortened } from '../../model/validation/json-values.ts';

/** Fields of the messages, by the query parameter of REST. All others have the same name in both. */
const fieldOfParameter: Readonly<
  Record<Exclude<FilterParameter, 'metadata.KEY'> | 'metadata' | 'index' | 'from' | 'before' | 'type' | 'q', string>
> = {
  status: 'filter.status',
  tag: 'filter.tags',
  environment: 'filter.environment',
  dependency: 'filter.dependency',
  interface: 'filter.interface_type',
  instance_id: 'filter.instance_id',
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

/** Queries are validated in the terms of REST. Their errors must name the fields that the caller has set. */
export function inTermsOfMessages(error: RegistryError): RegistryError {
  const { code, message, field } = error;
  if (code !== 'invalid_parameter' || field === undefined) return error;
  const ownField = ownName(field);
  const ownMessage = withOwnHint(message.replace(field, () => ownField));
  return new RegistryError(code, ownMessage, { ...error, field: ownField });
}

/** A field can contain a long key of the caller. Clients reject a status above 8 KiB, or lose their connection. */
export function withShortField(error: RegistryError): RegistryError {
  const { code, message, field = '' } = error;
  const short = String(shortened(field));
  if (short === field) return error;
  const shortMessage = message.replace(field, () => short);
  return new RegistryError(code, shortMessage, { ...error, field: short });
}

const hint = '. Use ';

/** Changes the names at the end. A regular expression took seconds for a message with a long text of the caller. */
function withOwnHint(message: string): string {
  const end = message.lastIndexOf(hint) + hint.length;
  if (end < hint.length) return message;
  return `${message.slice(0, end)}${message.slice(end, -1).split(', ').map(ownName).join(', ')}.`;
}

/** @param parameter or a part of it, such as `tag.0` */
function ownName(parameter: string): string {
  const [name = ''] = parameter.split('.', 1);
  return (ownNames.get(name) ?? name) + parameter.slice(name.length);
}
