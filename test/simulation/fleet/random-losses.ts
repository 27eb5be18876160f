/** Adds pods, pre-releases, restarts of one member, and the losses that look like planned work, to a day. */

import type { SimulatedRandom } from '../random.ts';
import { parseDay } from './day.ts';

export function withQuietLosses(random: SimulatedRandom, text: string): string {
  const { services, members, endMs } = parseDay(text);
  const { label, hosts } = random.pick(services);
  const some = () => random.shuffled(hosts).slice(random.integer(hosts.length)).sort();
  const added = [
    random.chance(0.25) && `stop ${label} ${some()}${random.pick(['', '', ' for=45'])}`,
    random.chance(0.25) && `reboot-without ${label} ${some()}`,
    members > 1 && 'kill-members 1 for=3',
  ].flatMap((event) => (event ? `${30 + random.integer(endMs / 1_000 - 80)}s ${event}` : []));
  const [fleet, ...rest] = text.split('\n');
  const secondOf = (line: string) => Number.parseInt(line, 10) || 0;
  const lines = [fleet + random.pick(['', ' snapshots=40']), ...rest, ...added]
    .sort((one, other) => secondOf(one) - secondOf(other))
    .map((line) => (/ (deploy|roll-out) /.test(line) && random.chance(0.25) ? `${line} pre=rc.1` : line));
  const inPods = random.chance(0.2) ? random.pick(services).label : undefined;
  return lines.map((line) => (inPods && line.split(' ').includes(inPods) ? forPods(line) : line)).join('\n');
}

/** A pod declares no minimum and no dependency, its probe has no warnings, and only Kubernetes drains it. */
function forPods(line: string): string {
  return line
    .replace(/health=\w+/, 'health=pods')
    .replace(/ (ids|leader|min_up|needs|status|wrapped)=\S+/g, '')
    .replace(/ (roll-out|reboot) (.*)/, ' deploy $2 every=5')
    .replace(/ (drain|maintain|reboot-without) /, ' stop ')
    .replace(' warn ', ' crash ');
}
