/** Adds instances that answer 500 or reset their calls, and addresses that another service reuses, to a day. */

import type { SimulatedRandom } from '../random.ts';
import { inOrder, parseDay, type Service } from './day.ts';

export function withWrongResponses(random: SimulatedRandom, text: string): string {
  const { services, events, endMs } = parseDay(text);
  // A program uses `serve` if it keeps itself registered, and none of its releases leaves that to a wrapper.
  const served = services.filter(
    ({ label, health, isWrapped }) =>
      (health === 'heartbeats' || health === 'both') &&
      !isWrapped &&
      !events.some(({ words, options }) => words[0] === label && options.wrapped),
  );
  const lineOf = (verb: string, { label, hosts }: Service) => {
    const length = random.pick(['', ' for=10', ' for=45', ' for=80']);
    return `${30 + random.integer(endMs / 1_000 - 80)}s ${verb} ${label} ${random.pick(hosts)}${length}`;
  };
  const errors = Array.from({ length: 1 + random.integer(2) }, () =>
    lineOf(random.pick(['answer-500', 'answer-500', 'answer-500', 'reset-calls']), random.pick(services)),
  );
  const reuses = served.map((each) => `${lineOf('reuse', each)} by=${random.pick(strangersTo(each))}`);
  const lines = text
    .split('\n')
    .map((line) => (served.some(({ label }) => line.startsWith(`service ${label} `)) ? `${line} serve=yes` : line));
  return inOrder([...lines, ...errors, ...reuses]).join('\n');
}

/** Returns the labels of another service in the same environment, and of the same service in another one. */
function strangersTo({ label, name, environment }: Service): string[] {
  return [label.replace(name, 'mail'), `${name}.${environment === 'staging' ? 'production' : 'staging'}`];
}
