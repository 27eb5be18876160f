import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../../server/api/dns/dns-member.ts';
import { run } from '../../command-line.ts';

async function registered(flags: string, memberFlags: Record<string, string> = {}) {
  const { member, url, stop } = await startMember(undefined, undefined, memberFlags);
  onTestFinished(stop);
  const line = `register a --version 1.0.0 --interface REST=http://127.0.0.1:9 --url ${url} ${flags}`;
  const { err } = await run(line.trim().split(' '));
  const { value } = await member.registry.getInstances('a', {}, { consistency: 'stale' });
  return { err, removeAfter: value[0]?.ttl.remove_after };
}

test.each([
  ['', 60],
  ['--check ttl', 60],
  ['--check tcp --check ttl', 60],
  ['--check tcp --remove-after 90', 90],
  ['--check tcp', 600],
  ['--check http --unhealthy-after 40', 600],
  ['--check http --check-interval 15m', 2_700],
  ['--check http --unhealthy-after 15m', 2_700],
])('with "%s", a failed instance is removed after %i s', async (flags, removeAfter) => {
  expect(await registered(flags)).toEqual({ err: '', removeAfter });
});

test('a cluster that allows less than ten minutes still takes the instance, and the command warns', async () => {
  const { err, removeAfter } = await registered('--check tcp', { 'ttl-max': '300' });
  expect(removeAfter).toBe(60);
  expect(err).toMatch(/^warning: .*--remove-after/);
});
