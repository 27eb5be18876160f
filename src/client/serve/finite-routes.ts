/**
 * A stream of events does not say whether it has an end, and a long response looks like a live feed until it ends. But a
 * route that has once finished a stream serves responses. `feeds.py` has the same rule for Python.
 */

import { RecentTexts } from '../../shared/base/recent-map.ts';

/** A server remembers at least half of this many routes. */
const maxRoutes = 200;

/** The routes on which one server has finished a GET stream of events while its caller was still connected. */
export class FiniteRoutes {
  readonly #routes = new RecentTexts<true>(maxRoutes);

  add(url: string): void {
    this.#routes.set(guessRoute(url), true);
  }

  has(url: string): boolean {
    return this.#routes.peek(guessRoute(url)) === true;
  }
}

/**
 * Any later segment of a path can be an id, and so can a first one with a digit. A feed that is mistaken for a response
 * only delays the stop, so paths count as one route if they have the same depth and the same beginning.
 */
function guessRoute(url: string): string {
  const [path = ''] = url.split('?', 1);
  const [, first = '', ...others] = path.split('/');
  return `${others.length} ${/\d/.test(first) ? '*' : first}`;
}
