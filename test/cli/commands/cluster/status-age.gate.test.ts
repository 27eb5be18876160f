import { expect, onTestFinished, test } from 'vitest';
import { finding } from '../../../../src/shared/model/advice/sentences.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember, statusOf } from '../../scripted-member.ts';

type Copy = { readonly up: number; readonly ageMs: number } | 'far-behind' | 'refusing';

/** Runs `status` with only the first member in --url. */
async function statusWith(...copies: readonly Copy[]): Promise<string> {
  const urls: string[] = [];
  for (const [i, copy] of copies.entries()) {
    const node = `node-${i + 1}`;
    const server = await ScriptedMember.start(({ url: { pathname } }) => {
      if (pathname === '/v1/cluster') {
        const members = statusOf().members.map((member, j) => ({ ...member, rest_address: urls[j] ?? '' }));
        const findings = copy === 'far-behind' ? [finding(copy, [node])] : [];
        return { body: statusOf('node-2', { node, members, findings }) };
      }
      if (copy === 'refusing')
        return { status: 400, body: { error: 'invalid_parameter', message: 'Unknown parameter.' } };
      if (pathname !== '/v1/overview' || copy === 'far-behind') {
        return { status: 503, body: { error: 'service_unavailable', message: 'Ask another member.' } };
      }
      return {
        headers: { 'x-manifest-revision': '1', 'x-manifest-staleness-ms': String(copy.ageMs) },
        body: { instances: 8, instances_up: copy.up, failed_regions: [], problems: [], problems_total: 0 },
      };
    });
    onTestFinished(() => server.stop());
    urls.push(server.url);
  }
  return (await run(['status', '--url', urls[0] ?? ''])).out;
}

const old = { up: 8, ageMs: 50_000 };

test.each([old, 'far-behind', 'refusing'] as const)(
  'takes the services from a current member instead of %o',
  async (first) => {
    const out = await statusWith(first, { up: 7, ageMs: 300 }, old);
    expect(out).toContain('7 of 8 instances up');
    expect(out).not.toContain('No member with current data');
  },
);

test('prints the age of the services if no member is current', async () => {
  expect(await statusWith(old)).toMatch(/the services can be 50 ?s old\.\n\n8 of 8 instances up/);
});

test.each(['far-behind', 'refusing'] as const)(
  'reports that the services are missing if the member is %s',
  async (copy) => {
    expect(await statusWith(copy)).toContain('so the state of the services is not shown.');
  },
);
