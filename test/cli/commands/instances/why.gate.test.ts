import { afterEach, expect, it } from 'vitest';
import { localTime } from '../../../../src/cli/terminal/output.ts';
import type { Explanation } from '../../../../src/shared/model/causes/explanation.ts';
import { run } from '../../command-line.ts';
import { type PreparedAnswer, ScriptedMember } from '../../scripted-member.ts';

let member: ScriptedMember;

afterEach(() => member.stop());

const [began, ended] = ['2026-01-01T04:00:00.000Z', '2026-01-01T04:06:10.000Z'];

const crash: Explanation = {
  service: 'billing',
  summary: 'billing crashed at 2026-01-01T04:00:00Z.',
  began_at: began,
  ended_at: ended,
  cause: 'crash',
  facts: [{ kind: 'evidence', at: began, actor: 'ci (10.0.0.7)', text: 'b-1 ended with exit code 7.' }],
  affected: ['shop', 'web'],
};

async function why(answer: PreparedAnswer, args: readonly string[] = [], isTerminal = false) {
  member = await ScriptedMember.start(() => answer);
  return run(['why', 'billing', ...args, '--url', member.url], { isTerminal });
}

it('prints the summary, the period, the affected services and the facts', async () => {
  expect((await why({ body: crash })).out.split('\n')).toEqual([
    `billing crashed at ${localTime(began)}.`,
    '',
    `Began:    ${localTime(began)}`,
    `Ended:    ${localTime(ended)}, after 6m10s`,
    'Affected: shop, web',
    '',
    'TIME                 KIND      WHAT HAPPENED',
    `${localTime(began)}  evidence  b-1 ended with exit code 7. (by ci (10.0.0.7))`,
    '',
  ]);
});

it('prints only the summary if there was no outage', async () => {
  const body: Explanation = { service: 'billing', summary: 'billing is up.', facts: [], affected: [] };
  expect(await why({ body })).toEqual({ code: 0, out: 'billing is up.\n', err: '' });
});

it("prints the service's leader with the local time of its election", async () => {
  const leaders = [{ instance: 'b-2', since: began, text: 'b-2 has led since 2026-01-01T04:00:00Z.' }];
  const body: Explanation = { service: 'billing', summary: 'billing is up.', facts: [], affected: [], leaders };
  expect((await why({ body })).out).toBe(`billing is up.\n\nLeader:   b-2 has led since ${localTime(began)}.\n`);
});

it('shows every time in the local zone, except in a quotation', async () => {
  const text = 'Released at 2026-01-01T04:06:10Z with "2026-01-01T04:00:00Z", before 2026-01-01T04:06:10.000Z.';
  const body = { ...crash, summary: text, facts: [{ kind: 'change', at: began, text }] };
  const local = `Released at ${localTime(ended)} with "2026-01-01T04:00:00Z", before ${localTime(ended)}.`;
  expect((await why({ body })).out.split(local)).toHaveLength(3);
});

it('sends the time and the environment, and prints JSON unchanged', async () => {
  const { out } = await why({ body: crash }, ['--at', '2026-01-01 04:00', '--environment', 'staging', '--json']);
  expect(JSON.parse(out)).toEqual(crash);
  expect(Object.fromEntries(member.last.url.searchParams)).toEqual({
    at: new Date(2026, 0, 1, 4).toISOString(),
    environment: 'staging',
  });
});

it('escapes the text of clients, and fits a terminal', async () => {
  const text = 'HTTP 503 \u001b[2J\u202e '.repeat(20);
  const facts = [{ kind: 'evidence', at: began, text, actor: '\u001b' }];
  const { out } = await why({ body: { ...crash, summary: text, facts, affected: [text] } }, [], true);
  expect(out.split('\n').filter((line) => line.length > 100 || /[\p{Cc}\p{Bidi_Control}]/u.test(line))).toEqual([]);
});

it('reports that a member of an earlier release cannot explain outages', async () => {
  const { code, err } = await why({ status: 404, body: { error: 'not_found', message: 'No such path.' } });
  expect([code, err]).toEqual([1, expect.stringContaining('earlier release')]);
});
