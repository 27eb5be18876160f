/** Takes a request for each entry in the tables of REST, gRPC, Consul's API and MCP, and for DNS and xDS. */

import { claimId } from '../../../server/api/all-operations.ts';
import type { SimulatedRandom } from '../../../simulation/random.ts';
import type { Answer } from '../../../visibility/channels.ts';
import type { Life } from '../../../visibility/history.ts';
import { type Route, routes } from '../../../visibility/routes.ts';
import { randomTopic } from '../../../visibility/topics.ts';
import { plainViewer } from '../../../visibility/viewers.ts';
import { addedRoutes } from '../listed-differences.ts';
import { plainAnswer } from '../plain-answers.ts';
import { http, type Step } from '../steps.ts';
import { tags } from './instances.ts';

const releasedRoutes = routes.filter(({ title }) => !addedRoutes.includes(title));
export const reads: readonly Route[] = releasedRoutes.filter(({ operation }) => operation.right === 'read');
export const others: readonly Route[] = releasedRoutes.filter((route) => !reads.includes(route));

/** No instance has the last of these labels as a tag. */
const labels = [...tags, 'qa', 'dev', 'v2-1', 'v1.2', 'old-on-staging'];

/** The requests of the tables read the lock of a service, the key of an instance, and the key `a`. */
export function* lockAndKeysOf(lives: readonly Life[]): Generator<Step> {
  for (const name of new Set(lives.map((life) => life.name)))
    yield http(`PUT /locks/${name}/claims/${claimId}`, { ttl: 900 });
  const steps = ['a', ...lives.slice(0, 60).map(({ id }) => id)].map((id) => ({
    KV: { Verb: 'set', Key: id, Value: btoa(id) },
  }));
  yield http('PUT /txn', steps);
}

let registrations = 0;

export function requestFor(route: Route, random: SimulatedRandom, lives: readonly Life[]): Step<Answer> {
  const drawn = randomTopic(random, plainViewer, lives);
  // These registrations have a random environment, and must not contest an id. `contestedIds` has that case.
  const registers = /^REST POST \/services$|Registry\/Register$/.test(route.title);
  const topic = registers ? { ...drawn, life: { ...drawn.life, id: `${drawn.life.id}-${++registrations}` } } : drawn;
  const probe = route.probe(random.chance(0.3) ? { ...topic, labels: [random.pick(labels)] } : topic);
  return {
    title: route.title,
    text: probe.text,
    isRead: route.operation.right === 'read',
    send: async ({ entrance, token }) => plainAnswer(await probe.send(entrance, token)),
  };
}
