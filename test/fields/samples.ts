/** Samples with a value for every field. A new field fails to compile here, and the tests of this folder then follow it. */

import type { CheckBody } from '../../src/shared/replicated/checks/checks.ts';
import type { InstanceUpdate, RegistrationBody } from '../../src/shared/replicated/records.ts';

/** Like `Required`, but a field cannot be `undefined` or `null` either. */
export type Complete<T> = { readonly [Field in keyof T]-?: NonNullable<T[Field]> };

/** No value is a default, because a lost default would go unnoticed. No test probes the targets. */
export const checkSample: Complete<CheckBody> = {
  id: 'ready',
  type: 'http',
  target: 'https://127.0.0.1:9443/ready',
  interval: 7,
  timeout: 2.5,
  method: 'POST',
  headers: { 'X-Key': 'secret' },
  body: 'ping',
  tls: true,
  tls_skip_verify: true,
  tls_server_name: 'billing.example.com',
  remove_after: 3_600,
  disable_redirects: true,
  failures_before_critical: 4,
  failures_before_warning: 2,
  success_before_passing: 3,
};

// No type of check has all options. The HTTP check gets every option that is not taken out here.
const { tls, ...httpCheck } = checkSample;
const grpcCheck: CheckBody = { id: 'rpc', type: 'grpc', target: '127.0.0.1:9444', interval: 8, timeout: 3, tls };

/**
 * `lease_id` is left out, because it is a condition of the request and is not stored. `confirms_handover` has a sample of
 * its own, because a permanent instance cannot have it.
 */
export const sample: Complete<Omit<RegistrationBody, 'lease_id' | 'confirms_handover'>> = {
  name: 'billing',
  id: 'billing-1',
  version: '1.2.3',
  interfaces: { CLI: 'billing', REST: 'http://127.0.0.1:9000' },
  metadata: { tags: ['core'], limits: { rate: 2.5, note: 'Grüße "x"' } },
  ttl: { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 },
  permanent: true,
  checks: [httpCheck, grpcCheck],
  candidate: true,
};

/** Each value differs from that of `sample`, and replaces it completely when it is applied as a merge patch. */
export const updateSample: Complete<Omit<InstanceUpdate, 'name' | 'id' | 'lease_id'>> = {
  version: '2.0.0',
  interfaces: { CLI: 'billing-2', REST: 'http://127.0.0.1:9001' },
  metadata: { tags: ['edge'], limits: { rate: 5, note: '' } },
};

const { name, id, version, interfaces, metadata, ttl, ...optional } = sample;

/** A registration without any of the fields that most records lack. */
export const plainSample = { name, id, version, interfaces, metadata, ttl };

export const optionalSamples: readonly (readonly [field: string, body: RegistrationBody])[] = [
  ...Object.entries(optional).map(([field, value]) => [field, { ...plainSample, [field]: value }] as const),
  ['confirms_handover', { ...plainSample, candidate: true, confirms_handover: true }],
];

/** Each optional field also comes alone, so that no fast path takes its record for a plain one. */
export const samples: readonly (readonly [title: string, body: RegistrationBody])[] = [
  ['every field', sample],
  ['no optional field', plainSample],
  ...optionalSamples.map(([field, body]) => [`only ${field}`, body] as const),
];

/** Returns what reads must show of a registration. They never return the headers and the body of a check. */
export function shownOf({ checks, ...others }: RegistrationBody, update: object = {}): object {
  return {
    ...others,
    ...update,
    ...(checks && { checks: checks.map(({ headers: _headers, body: _body, ...shown }) => shown) }),
  };
}

/** Returns a record without the values that the registry adds, so that it can be compared with `shownOf` a registration. */
export function sentPartOf(record: unknown): object {
  const {
    status,
    last_heartbeat,
    registered_at,
    revision,
    lease_id,
    changed,
    warnings,
    checks,
    leader,
    leader_token,
    ...sent
  } = Object(record);
  const sentChecks = checks?.map(({ status, output, since, ...check }: Record<string, unknown>) => check);
  return { ...sent, ...(checks && { checks: sentChecks }) };
}
