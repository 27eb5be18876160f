import type { SimulatedRandom } from '../../../simulation/random.ts';
import { chosen, grpc, http, type Step, type StepOptions } from '../steps.ts';

const rights: Readonly<Record<string, object>> = {
  dashboard: {},
  shop: { write: ['shop', 'shop-*'] },
  pipeline: { write: ['*'], environments: ['staging'], valid_seconds: 3_600 },
  both: { write: ['shop'], environments: ['staging', 'production'] },
  worker: { read_keys: ['app/'], write_keys: ['jobs/'] },
  host: { node: 'host-a', write: ['shop'] },
  backups: { backup: true },
};

/** Each request is allowed for some of the tokens, and an ordinary mistake for the others. */
function* requestsWith(token: string, random: SimulatedRandom): Generator<Step> {
  const as = { token };
  for (const environment of ['staging', 'production', undefined]) {
    const [name, id] = [random.pick(['shop', 'shop-api', 'ledger']), `in-${environment ?? 'none'}`];
    const body = { name, id, version: '1.0.0', interfaces: { REST: 'http://10.4.0.1:80' }, metadata: { environment } };
    yield random.chance(0.5) ? http('POST /services', body, as) : grpc('Registry/Register', body, as);
    yield random.pick([
      http(`PUT /services/${name}/${id}/heartbeat`, undefined, as),
      http(`PATCH /services/${name}/${id}`, { metadata: { environment: 'production' } }, as),
      http(`PATCH /services/${name}/${id}/maintenance`, { draining: true }, as),
      http(`DELETE /services/${name}/${id}`, undefined, as),
      http(`PUT /locks/${name}/claims/a-claim-with-a-token`, { environment, ttl: 900 }, as),
    ]);
  }
  yield http('PUT /agent/service/register', { Name: 'shop', Port: 80, Meta: { environment: 'staging' } }, as);
  yield http('PUT /catalog/register', { Node: 'outside', Address: '10.4.0.2', Service: { Service: 'shop' } }, as);
  yield http(`PUT /kv/${random.pick(['jobs', 'app'])}/next`, 7, as);
  const reads = ['/whoami', '/services/shop/instances', '/health/service/shop', '/kv/app/?keys', '/tokens'];
  for (const path of reads) yield http(`GET ${path}`, undefined, as);
  yield grpc('Cluster/WhoAmI', {}, as);
}

export function* tokenTraffic(random: SimulatedRandom): Generator<Step> {
  for (const [name, granted] of Object.entries(rights)) {
    const options: StepOptions = { keep: ({ token }) => ({ [`token of ${name}`]: token }) };
    const body = { name, ...granted };
    // Only REST takes the rights for environments and nodes in the same fields as all others.
    const isPlain = !('environments' in granted || 'node' in granted);
    yield isPlain && random.chance(0.5)
      ? grpc('Admin/CreateToken', body, options)
      : http('POST /tokens', body, options);
    yield* requestsWith(chosen(`token of ${name}`), random);
  }
  yield http('POST /tokens', { name: 'shop', write: ['shop'] });
  yield http('POST /tokens', { name: 'typo', write: ['shop'], environments: ['qa'] });
  yield http('PATCH /tokens/shop', { add_write: ['ledger'] });
  yield* requestsWith(chosen('token of shop'), random);
  yield http('DELETE /tokens/shop');
  yield http('GET /whoami', undefined, { token: chosen('token of shop') });
  yield grpc('Registry/GetService', { name: 'shop' }, { token: chosen('token of shop') });
  yield http('GET /history/tokens');
}
