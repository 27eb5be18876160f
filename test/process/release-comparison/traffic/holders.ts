/** The callers of a secured cluster. Each of them tries every route, whether its token allows that route or not. */

import type { SimulatedRandom } from '../../../simulation/random.ts';
import type { Answer } from '../../../visibility/channels.ts';
import type { Life } from '../../../visibility/history.ts';
import type { Route } from '../../../visibility/routes.ts';
import { atMember, chosen, http, type Step, withToken } from '../steps.ts';
import { requestFor } from './lookups.ts';

const rights = {
  admin: { admin: true },
  reader: { read_services: ['billing', 'shared-*', 'orders'], environments: ['staging'] },
  writer: { write: ['web', 'orders', 'stock'], environments: ['staging', 'production'] },
  node: { node: 'host-a', write: ['web', 'billing', 'mail'] },
} as const;

export type Holder = keyof typeof rights | 'nobody' | 'stranger';

export const tokens: Readonly<Record<Holder, string>> = {
  admin: chosen('token of admin'),
  reader: chosen('token of reader'),
  writer: chosen('token of writer'),
  node: chosen('token of node'),
  nobody: '',
  stranger: 'a-token-that-nobody-has-created',
};

export function* createTokens(): Generator<Step<Answer>> {
  for (const [holder, granted] of Object.entries(rights)) {
    const keep = ({ token }: Answer['body']) => ({ [`token of ${holder}`]: token });
    yield atMember(http('POST /tokens', { name: `the-${holder}`, ...granted }, { keep }));
  }
}

/** Gives each step the token of a random holder. */
export function* withRandomTokens(random: SimulatedRandom, steps: Iterable<Step>): Generator<Step> {
  const { admin, writer, node } = tokens;
  for (const step of steps) {
    const token = random.pick([admin, writer, writer, node, ...Object.values(tokens)]);
    // A refused end of a session would leave further sessions, whose list is sorted by their random ids.
    yield withToken(step.title.endsWith('/session') ? admin : token, step);
  }
}

/** The request of an xDS route throws if the member ends the stream. @throws all other errors */
function asRefusal(error: Error): Answer {
  if (!error.message.startsWith('The xDS stream')) throw error;
  return { status: 403, headers: {}, body: { message: error.message } };
}

export function requestWith(
  token: string,
  route: Route,
  random: SimulatedRandom,
  lives: readonly Life[],
): Step<Answer> {
  const step = requestFor(route, random, lives);
  const send: typeof step.send = async (side) => {
    // The DNS port knows no tokens, so these questions use DNS over HTTP.
    const answer = await step.send({ ...side, entrance: { ...side.entrance, dnsPort: undefined } }).catch(asRefusal);
    // Some of these writes begin short leases, whose ends would shift the revisions in the later responses.
    return step.isRead || answer.status >= 300 ? answer : { status: answer.status, headers: {}, body: null };
  };
  return withToken(token, { ...step, send });
}
