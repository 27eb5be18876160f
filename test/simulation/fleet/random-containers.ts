/** Moves services of a day into containers, and adds the faults that only containers have. */

import type { SimulatedRandom } from '../random.ts';
import { parseDay } from './day.ts';

export function withContainers(random: SimulatedRandom, text: string): string {
  const { services, hosts } = parseDay(text);
  const moved = random.pick([services, services, [random.pick(services)]]).map(({ label }) => label);
  const lines = text.split('\n').flatMap((line) => {
    const [first = '', second = '', third = ''] = line.split(' ');
    if (first === 'service' && moved.includes(second))
      return line.replace(/health=\w+/, 'health=container').replace(/ (ids|leader)=\w+/g, '');
    if (first === 'fleet' || first === 'service' || second === 'end') return line;
    const policy = second === 'power-off' ? random.pick(['', ' restart=no']) : '';
    const event = moved.includes(third) ? forContainers(random, line) : line + policy;
    if (random.chance(0.6)) return event;
    // A fault of the engine begins with an event, because it hides nothing while nothing happens.
    const fault = random.pick([`lose-events ${hosts}`, `break-events ${hosts}`, `kill-engine ${random.pick(hosts)}`]);
    return [`${first} ${fault} for=${random.pick([3, 10, 25, 80])}`, event];
  });
  return lines.join('\n');
}

/** The check of a container has no warnings and no declared first status. */
function forContainers(random: SimulatedRandom, line: string): string {
  return line
    .replace(/ (status|wrapped)=\w+/g, '')
    .replace(random.chance(0.4) ? / (warn|kill|crash) / : / warn /, ' out-of-memory ');
}
