import { expect, it } from 'vitest';
import { nextStep } from '../../../../src/shared/model/advice/next-step.ts';
import { finding } from '../../../../src/shared/model/advice/sentences.ts';
import { roleOf } from '../../../../src/shared/model/member-role.ts';
import type { MemberStatus } from '../../../../src/shared/model/service.ts';
import { advising } from '../../../harness/advice.ts';

/** A cluster whose members all run. */
function statusOf(count: number, failures_tolerated: number) {
  const members = Array.from(
    { length: count },
    (_, i) => ({ id: `node-${i + 1}`, reachable: true, voter: true, version: '0.1.0' }) as MemberStatus,
  );
  return { node: 'node-1', advice: null, leader: 'node-1', members, failures_tolerated };
}

const three = statusOf(3, 0);
const oneSilent = { ...three, members: three.members.map((each) => ({ ...each, reachable: each.id !== 'node-2' })) };

it('recommends to add members to a small cluster, and not to create another one, which would have no data', () => {
  for (const count of [1, 2])
    expect(nextStep(statusOf(count, 0))).toMatch(/add members to this cluster until it has three voters/);
});

it('does not claim that there is nothing to do when two voters are left', () => {
  expect(nextStep(statusOf(2, 0))).toMatch(/^The cluster stops if either voter fails/);
});

it('does not wait for a standby or a replica to vote', () => {
  for (const member_role of ['standby', 'replica']) {
    const status = statusOf(4, 1);
    const members = status.members.map((member, i) => (i < 3 ? member : { ...member, voter: false, member_role }));
    expect(nextStep({ ...status, members })).toMatch(/^Nothing to do/);
    expect(members.map(roleOf).at(-1)).toContain(`(${member_role})`);
  }
});

it('recommends to wait while a new or restarted member of three catches up', () => {
  expect(nextStep(statusOf(3, 0))).toMatch(/^Wait until all members are up to date.*"chora-manifest doctor"/);
  expect(nextStep(statusOf(3, 1))).toMatch(/^Nothing to do/);
});

it('recommends to restart a silent member, whose process can still exist', () => {
  expect(nextStep(oneSilent)).toMatch(/^Restart node-2, or restore the connection\./);
});

it('names silent members even if there is other advice, except without a leader: then the advice names them', () => {
  const advised = { ...oneSilent, ...advising('almost no disk space is left on node-3') };
  expect(nextStep(advised)).toMatch(/^Restart node-2, or .* Almost no disk space is left on node-3\.$/);
  expect(nextStep({ ...advised, leader: null, ...advising('no leader: start node-2') })).toBe(
    'No leader: start node-2.',
  );
});

it('does not promise that a restart is enough for a silent member that the advice is about', () => {
  expect(
    nextStep({ ...oneSilent, ...advising('Do not restart node-2.', { code: 'missing-files', members: ['node-2'] }) }),
  ).toBe('Do not restart node-2. node-2 does not respond: follow this advice first.');
  expect(
    nextStep({ ...oneSilent, ...advising('Do not restart node-20.', { code: 'missing-files', members: ['node-20'] }) }),
  ).toContain('Restart node-2, or');
});

it('recommends restarting a silent member after the advice about it: free disk space does not start it', () => {
  const findings = [finding('disk-almost-full', ['node-2'])];
  expect(nextStep({ ...oneSilent, findings })).toMatch(/first\. If that does not help, restart node-2\.$/);
});

it('reports that a new member does not vote yet', () => {
  const { members, ...status } = statusOf(4, 1);
  const joining = members.map((member) => ({ ...member, role: 'follower', voter: member.id !== 'node-4' }));
  expect(nextStep({ ...status, members: joining })).toBe('Wait: node-4 will vote after receiving all data.');
  expect(joining.map(roleOf).slice(2)).toEqual(['follower', 'follower (learner)']);
});

it('explains what to do if silent members are lost for good', () => {
  const { members, ...status } = statusOf(3, 0);
  const running = (count: number) => members.map((member, i) => ({ ...member, reachable: i < count }));
  expect(nextStep({ ...status, members: running(2) })).toMatch(
    /If its data is lost, replace it: run "chora-manifest member replace node-3 /,
  );
  const outage = {
    ...status,
    leader: null,
    ...advising('no leader: fewer than a majority of the members are running', { code: 'no-majority' }),
  };
  expect(nextStep({ ...outage, members: running(1) })).toMatch(/lost for good, see "Recover from a lost majority"/);
});

it('does not recommend to replace a silent learner: its replacement would be one more voter', () => {
  const { members, ...status } = statusOf(4, 0);
  const two = members.map((member, i) => ({ ...member, reachable: i < 2, voter: i < 3 }));
  expect(nextStep({ ...status, members: two })).toBe(
    'Restart node-3, or restore the connection. If its data is lost, replace it: run "chora-manifest member replace node-3 --cluster-secret-file FILE". ' +
      'Restart node-4, or restore the connection. If you no longer need it, remove it: run "chora-manifest member remove node-4 --cluster-secret-file FILE".',
  );
});

it('does not recommend restarting members with which a newly started member has had no contact', () => {
  const { members, ...status } = statusOf(3, 0);
  const after = (uptime_seconds: number) =>
    members.map((member, i) => ({ ...member, uptime_seconds, reachable: i === 0, last_contact_ms: null }));
  expect(nextStep({ ...status, leader: 'node-2', members: after(1) })).toBe(
    'node-1 has just started, and has not heard from all members yet. Ask again in a few seconds.',
  );
  expect(nextStep({ ...status, members: after(10) })).toMatch(/^Restart node-2 and node-3/);
});

it('separates three silent members with a comma', () => {
  const { members, ...status } = statusOf(7, 0);
  const silent = members.map((member, i) => ({ ...member, reachable: i < 4 }));
  expect(nextStep({ ...status, members: silent })).toMatch(/^Restart node-5, node-6 and node-7, or/);
});
