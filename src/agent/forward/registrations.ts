/** Gives the environment of the host to the registrations and the call reports that the agent only forwards. */

import { isObject } from '../../shared/base/is-object.ts';
import { valueIn, type Written, without } from '../../shared/consul/file-definitions.ts';
import { inOwnEnvironment } from '../../shared/model/own-environment.ts';
import { environmentIn, environmentKey } from '../../shared/replicated/consul/meta.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { checkJson } from '../../shared/replicated/validation/json-values.ts';
import { readJson } from '../json.ts';
import type { HostRequest } from './forwarder.ts';

/**
 * Returns any other request unchanged, and also a body that is no JSON object, which the members refuse.
 * @throws RegistryError `validation_error`, as `inOwnEnvironment` does
 */
export function withHostEnvironment(request: HostRequest, environment: Environment): HostRequest {
  const label = labelFor(request);
  const body = label && objectIn(request.body);
  if (!label || !body) return request;
  const labelled = label(body, environment);
  if (labelled === body) return request;
  checkJson(body);
  return { ...request, body: Buffer.from(JSON.stringify(labelled)) };
}

function labelFor({ method, kind }: HostRequest): ((body: Written, environment: Environment) => Written) | undefined {
  if (method === 'POST' && /^(\/v1)?\/services\/?$/.test(kind.path)) return inOwnEnvironment;
  if (method === 'POST' && /^(\/v1)?\/call-reports\/?$/.test(kind.path)) return labelCaller;
  return method === 'PUT' && /^\/v1\/catalog\/register\/?$/.test(kind.path) ? labelExternalService : undefined;
}

/** A client without a setting may not know the environment of its host, and its calls would count for production. */
function labelCaller(body: Written, environment: Environment): Written {
  const { caller } = body;
  return isObject(caller) && caller.environment === undefined ? { ...body, caller: { ...caller, environment } } : body;
}

/** A service from `catalog/register` is a permanent instance, which does not run on this host. */
function labelExternalService(body: Written, environment: Environment): Written {
  const service = valueIn(body, 'service');
  const meta = isObject(service) && (valueIn(service, 'meta') ?? {});
  if (!isObject(service) || !isObject(meta)) return body;
  const texts = Object.entries(meta).filter((entry): entry is [string, string] => typeof entry[1] === 'string');
  if (environmentIn(Object.fromEntries(texts))) return body;
  const { metadata } = inOwnEnvironment(
    { permanent: true, metadata: { environment: '' } },
    environment,
    `Meta.${environmentKey}`,
  );
  const Meta = { ...meta, [environmentKey]: metadata.environment };
  return { ...without(body, ['service']), Service: { ...without(service, ['meta']), Meta } };
}

/** The decoder skips a byte order mark and refuses invalid UTF-8, as that of a member does. */
const utf8 = new TextDecoder('utf-8', { fatal: true });

function objectIn(bytes: Buffer): Written | undefined {
  try {
    const json = readJson(utf8.decode(bytes));
    return isObject(json) ? json : undefined;
  } catch {
    return undefined;
  }
}
