/** The writes of host agents, of programs that use Consul's API, and of the sync with another region. */

import { onTestFinished } from 'vitest';
import { isFurther } from '../../../../src/shared/replicated/environment-names.ts';
import type { SimulatedRandom } from '../../../simulation/random.ts';
import { sendHttp } from '../../../visibility/channels.ts';
import { type Step as HistoryStep, type Life, nodes, region, visiblePartOf } from '../../../visibility/history.ts';
import { plainViewer } from '../../../visibility/viewers.ts';
import { randomCall } from '../../consul/consul-calls.ts';
import { adminToken, type Side } from '../side.ts';
import { chosen, http, type Step } from '../steps.ts';

export function openRegion(): Step {
  const source = { kind: 'manifest', holder_id: 'the-follower-of-this-test', remote: true, takeover_after: 300 };
  return http(`PUT /sources/${region}`, source, { keep: ({ lease_id }) => ({ 'lease of the region': lease_id }) });
}

/** Returns the writes of a history, without further environments and without the instances that would expire. */
export function* writesOf(history: Iterable<HistoryStep>): Generator<Step> {
  for (const step of history) {
    const request = step.life.kind === 'mortal' ? null : visiblePartOf(plainViewer, step);
    if (!request) continue;
    const { method, path, body } = request;
    const sent = path.includes('/sources/') ? { ...Object(body), lease_id: chosen('lease of the region') } : body;
    const keep = ({ name, id }: Life) => (path.endsWith('/hosted') ? { [`hosted ${name} ${id}`]: id } : {});
    yield http(`${method} ${path.replace('/v1', '')}`, sent, { keep });
  }
}

/** A history also has instances in further environments, which `writesOf` does not register. */
export function withoutFurtherEnvironments(lives: readonly Life[]): Life[] {
  return lives.map((life) => (isFurther(life.environment) ? { ...life, environment: undefined } : life));
}

/** Sends the heartbeats of the host agents until the test ends. Their leases are short, whatever the member's options are. */
export function keepNodesAlive({ member, chosen: values }: Side): void {
  const timer = setInterval(() => {
    const hosted = [...values.keys()].filter((key) => key.startsWith('hosted ')).map((key) => key.split(' '));
    const body = { instances: hosted.map(([, name, id]) => ({ name, id })) };
    // A heartbeat can meet the end of the test.
    sendHttp(member, adminToken, { method: 'POST', path: '/v1/heartbeats', body }).catch(() => {});
  }, 2_000);
  onTestFinished(() => clearInterval(timer));
}

export function* nodeDrains(random: SimulatedRandom): Generator<Step> {
  for (const node of nodes) {
    yield http(`PATCH /nodes/${node}/maintenance`, { draining: true, min_up: random.integer(3), reason: 'reboot' });
    if (random.chance(0.7)) yield http(`PATCH /nodes/${node}/maintenance`, { draining: false });
  }
}

const probed = 'probed.invalid:1';

/** Calls with a probed check are left out, because the time of a probe would decide the order of the revisions. */
export function* consulTraffic(random: SimulatedRandom, count: number): Generator<Step> {
  for (let made = 0; made < count; made++) {
    const { method, path, body } = randomCall(random, { passing: probed, failing: probed, tcp: probed });
    if (!JSON.stringify(body)?.includes(probed)) yield http(`${method} ${path.replace('/v1', '')}`, body);
  }
  for (const [number, environment] of ['prod', 'qa', 'test', 'staging-eu', 'blue'].entries()) {
    const Service = {
      Service: 'legacy',
      ID: `legacy-${number}`,
      Port: 80,
      Tags: ['v1.2', 'canary-on-staging'],
      Meta: { environment },
    };
    yield http('PUT /catalog/register', { Node: `rack-${number}`, Address: `10.3.0.${number + 1}`, Service });
  }
  // The first part of these names looks like a label.
  for (const Name of ['staging.api', 'test.api', 'staging-eu.api', 'canary-on-staging.api']) {
    const Meta = { environment: random.pick(['production', 'staging', 'blue']) };
    yield http('PUT /agent/service/register', { Name, Address: '10.3.1.1', Port: 80, Meta });
    yield http(`GET /health/service/${Name}`);
    yield { ...http(`GET /query/${Name}/execute`), title: 'Consul GET /query/{name}/execute' };
  }
  yield http('PUT /catalog/deregister', { Node: `rack-${random.integer(5)}` });
}
