import { onTestFinished, test } from 'vitest';
import { runPython } from '../../harness/python.ts';
import { startAgentAndMember } from '../consul/agent-and-member.ts';

test('the Python client follows the kept names of a member, and gets the environment of its host agent', async () => {
  const { member, agent, stop } = await startAgentAndMember({ MANIFEST_ENVIRONMENT: 'ann-on-staging' });
  onTestFinished(stop);
  await runPython(['-m', 'unittest', 'discover', '-s', 'clients/python/live_tests', '-p', 'test_live_boundary.py'], {
    MANIFEST_TEST_URLS: member,
    MANIFEST_TEST_AGENT: agent,
  });
});
