/** Adds callers that report, and the faults that only they can see, to a day. */

import type { SimulatedRandom } from '../random.ts';
import { inOrder, parseDay } from './day.ts';

export function withWitnesses(random: SimulatedRandom, text: string): string {
  const { services, hosts, endMs } = parseDay(text);
  const host = random.pick(hosts);
  const added = Array.from({ length: 1 + random.integer(3) }, () => {
    const service = random.pick(services);
    const verb = service.health === 'heartbeats' ? random.pick(['hang', 'wrong-port', 'answer-503']) : 'answer-503';
    const event = random.chance(0.25) ? `firewall ${host}` : `${verb} ${service.label} ${random.pick(service.hosts)}`;
    return `${30 + random.integer(endMs / 1_000 - 80)}s ${event}${random.pick(['', ' for=10', ' for=45', ' for=80'])}`;
  });
  const [fleet, ...rest] = text.split('\n');
  return inOrder([`${fleet} witnesses=${random.pick([host, `${host},desk`])}`, ...rest, ...added])
    .map((line) => (line.includes('health=heartbeats') && random.chance(0.7) ? `${line} wrapped=yes` : line))
    .join('\n');
}
