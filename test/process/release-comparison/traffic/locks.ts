import type { SimulatedRandom } from '../../../simulation/random.ts';
import { grpc, http, type Step } from '../steps.ts';

/** Three programs compete for the same locks, over REST and gRPC. */
export function* lockTraffic(random: SimulatedRandom, count: number): Generator<Step> {
  for (let made = 0; made < count; made++) {
    const [name, owner] = [random.pick(['migrate', 'report']), random.pick(['ann', 'bob', 'eve'])];
    const environment = owner === 'eve' ? 'production' : undefined;
    const key = { name, claim_id: `the-claim-of-${owner}-on-${name}` };
    const path = `/locks/${name}/claims/${key.claim_id}`;
    const claim = { owner, environment, ttl: random.pick([900, 900, 900, 1]), queue: random.chance(0.8) };
    const claims = [http(`PUT ${path}`, claim), grpc('Locks/Claim', { ...key, ...claim })];
    yield random.pick([
      ...claims,
      ...claims,
      http(`PUT ${path}/heartbeat`),
      grpc('Locks/RenewClaim', key),
      http(`GET ${path}`),
      http(`DELETE ${path}`),
      grpc('Locks/ReleaseClaim', key),
      http(`POST /locks/${name}/revoke`, { environment }),
      grpc('Locks/RevokeLock', { name, environment }),
      http('GET /locks'),
    ]);
  }
}
