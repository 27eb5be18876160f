import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

type Answer = Parameters<LookupFunction>[2];

/** Wraps a DNS lookup so that concurrent requests for the same name share one lookup. */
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
 * The DNS lookup for all peer connections. If no name server responds, a lookup occupies a thread for many seconds, and
 * Node.js runs only two at a time. Without sharing, the repeated lookups of one lost member would delay the connections
 * to all others.
 */
export const sharedLookup = sharing((name, options, answer) => dns.lookup(name, options, answer));
