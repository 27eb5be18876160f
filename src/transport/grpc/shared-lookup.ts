import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

type Answer = Parameters<LookupFunction>[2];

/** Everybody who asks for a name while it is being looked up gets the same answer. */
export function sharing(look: LookupFunction): LookupFunction {
  const underWay = new Map<string, Answer[]>();
  return (name, options, answer) => {
    const key = JSON.stringify([name, options]);
    const others = underWay.get(key);
    if (others) {
      others.push(answer);
      return;
    }
    const waiting = [answer];
    underWay.set(key, waiting);
    look(name, options, (...result) => {
      underWay.delete(key);
      for (const each of waiting) each(...result);
    });
  };
}

/**
 * If no name server answers, a lookup occupies a thread for many seconds, and Node.js runs only two at a time. So the repeated
 * lookups of a lost member delayed the connections to all others.
 */
export const sharedLookup = sharing((name, options, answer) => dns.lookup(name, options, answer));
