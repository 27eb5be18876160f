/** Scenarios for the entries that concern no instance: tokens, invitations, terms, journals and rosters. */

import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import { invitationIdOf } from '../../../../src/shared/replicated/access/node-invitations.ts';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import { sessionRequest } from '../locks/lock-commands.ts';
import { atAgent, native, nextTerm, nodeName, nodeOf, registerAll } from './instances.ts';
import { type Meter, type Scenario, times } from './meter.ts';

const [done, succeeded] = [{ type: 'done' }, { outcome: 'done' }];
const rights = { write: ['web'], admin: false };

const hashOf = (name: string): string => createHash('sha256').update(name).digest('hex');

function createToken(name: string): Command {
  return { type: 'create-token', name, hash: hashOf(name), ...rights, validMs: null };
}

function lifeOfTokens(meter: Meter): void {
  const name = `own-${meter.serial}`;
  const [hash, invitation] = [hashOf(name), hashOf(`invitation for ${name}`)];
  meter.constant('a new token', createToken(name), succeeded);
  meter.constant('its use', { type: 'note-token-use', hashes: [hash] }, done);
  expect(meter.state.tokens.find(hash)?.usedAtMs).toBe(meter.wallMs);
  meter.constant('its update', { type: 'update-token', name, hash, ...rights, updates: 0 }, succeeded);
  meter.constant('its deletion', { type: 'delete-token', name }, succeeded);
  const offer = { nodes: '*', hash: invitation, ...rights, uses: 2, validMs: 600_000, secrets: [] };
  meter.constant('an invitation', { type: 'invite-nodes', ...offer }, succeeded);
  meter.constant('an enrolment', { type: 'enrol-node', invitation, node: name, name, hash }, succeeded);
  meter.constant('its revocation', { type: 'revoke-node-invitation', id: invitationIdOf(invitation) }, succeeded);
}

function entriesOfCluster(meter: Meter): void {
  const { state, wallMs: atMs, serial } = meter;
  const [events, audit] = [state.clusterEvents().length, state.audit.length];
  meter.constant('a new term', nextTerm(meter, false), { ...done, events: 0 });
  meter.constant('a tick of the clock', { type: 'advance-clock' }, done);
  meter.constant('a feature level that is reached', { type: 'raise-level', featureLevel: latestLevel }, done);
  const slowClock = { sinceMs: atMs - 9_000, untilMs: atMs, slowest: '' };
  meter.constant('a note about the cluster', { type: 'note-cluster', slowClock }, done);
  expect(state.clusterEvents().length).toBeGreaterThan(events);
  const caller = { identity: 'ops', address: '10.0.0.1' };
  const report = { operation: 'create-token', ...caller, result: 'done', isRead: false } as const;
  const reports = [{ ...report, atMs, lastMs: atMs, count: 1 }];
  meter.constant('an audit', { type: 'record-audit', member: 'node-1', batch: `batch-${serial}`, reports }, done);
  expect(state.audit).toHaveLength(audit + 1);
  const expectation = { name: 'service-0', environment: 'production', count: 2 } as const;
  meter.constant('an expectation', { type: 'expect', ...expectation }, { type: 'expected' });
  meter.apply({ type: 'advance-clock' });
  meter.linear('an alignment of the rosters', state.alignmentOf(0, 1) as Command, done);
}

export const clusterScenarios: readonly Scenario[] = [
  {
    title: 'one token among many tokens',
    // The list of the latest changes has reached its limit at both sizes.
    size: 900,
    fill(meter, size) {
      for (let n = 0; n < size; n++) meter.apply(createToken(`token-${n}`));
    },
    round: lifeOfTokens,
  },
  {
    title: 'one token among many nodes with instances and sessions',
    fill(meter, size) {
      registerAll(meter, times(size, (host) => [nodeOf(host), atAgent({ name: 'web', id: 'web', host })]).flat());
      for (let n = 0; n < size; n++) {
        const session = sessionRequest(`session-${n}`, { node: nodeName(n) });
        meter.apply({ type: 'create-session', session, maxBytes: 1e9 });
      }
    },
    round: lifeOfTokens,
  },
  ...Object.entries({ 'many services': (n: number) => `service-${n}`, 'one large service': () => 'service-0' }).map(
    ([shape, serviceOf]): Scenario => ({
      title: `the entries of a cluster with ${shape}`,
      fill: (meter, size) =>
        registerAll(
          meter,
          times(size, (n) => native({ name: serviceOf(n), id: `own-${n}`, host: n })),
        ),
      round: entriesOfCluster,
    }),
  ),
];
