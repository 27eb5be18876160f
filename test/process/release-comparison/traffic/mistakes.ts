/** The mistakes that people make while they write a program. Programs decide by the status and the code of the error. */

import { grpc, http, type Step } from '../steps.ts';

const valid = { name: 'draft', id: 'draft-1', version: '1.0.0', interfaces: { REST: 'http://10.5.0.1:80' } };

const wrongFields: readonly object[] = [
  { name: undefined },
  { name: 'Draft Service' },
  { id: 'a/b' },
  { version: 'latest' },
  { interfaces: {} },
  { interfaces: { REST: '10.5.0.1:80' } },
  { metadata: { tags: ['Not A Tag'] } },
  { metadata: { tags: 'blue' } },
  { metadata: { environment: 'qa' } },
  { metadata: { environment: 'prodution' } },
  { metadata: { min_up: 'two' } },
  { metadata: { description: 'x'.repeat(501) } },
  { metadata: { notes: 'x'.repeat(11_000) } },
  { ttl: { heartbeat_interval: 30, unhealthy_after: 10, remove_after: 5 } },
  { permanent: true, candidate: true },
  { checks: [{ type: 'ping' }] },
];

const wrongReads = [
  '/services/absent',
  '/services/absent/instances',
  '/services/web/absent',
  '/services?status=fine',
  '/services?tags=blue',
  '/services?limit=5000',
  '/services?version=newest',
  '/services?environment=qa',
  '/services?cursor=abc',
  '/services?datacenter=mars',
  '/services/web/instances?index=1&wait=soon',
  '/history?since=yesterday',
  '/why/absent',
  '/service/web',
];

export function* mistakes(): Generator<Step> {
  for (const fields of wrongFields) {
    yield http('POST /services', { ...valid, ...fields });
    yield grpc('Registry/Register', { ...valid, ...fields });
  }
  for (const path of wrongReads) yield http(`GET ${path}`);
  yield http('POST /services', [valid]);
  yield http('PUT /services', valid);
  yield http('POST /services', { ...valid, port: 80 });
  yield http('PATCH /services/draft/draft-1', { name: 'other' });
  yield http('PATCH /services/draft/draft-1/maintenance', { weight: -1 });
  yield http('PUT /services/draft/absent/heartbeat');
  yield http('DELETE /services/draft/absent');
  yield http('PATCH /nodes/absent/maintenance', { draining: true });
  yield http('PUT /expectations/absent', { count: 2 });
  yield grpc('Registry/GetService', { name: 'absent' });
  yield grpc('Registry/ListServices', { filter: { version: 'newest' } });
}
