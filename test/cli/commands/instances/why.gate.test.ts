import { afterEach, expect, it } from 'vitest';
import { formatLocalTime as localTime } from '../../../../src/shared/base/text/formats.ts';
import { phrase, timeOf } from '../../../../src/shared/base/text/phrases.ts';
import type { Explanation } from '../../../../src/shared/model/causes/explanation.ts';
import { run } from '../../command-line.ts';
import { type PreparedAnswer, ScriptedMember } from '../../scripted-member.ts';

let member: ScriptedMember;

afterEach(() => member.stop());

const [began, ended] = ['2026-01-01T04:00:00.000Z', '2026-01-01T04:06:10.000Z'];

const crash: Explanation = {
  service: 'billing',
  summary: 'billing crashed at 2026-01-01T04:00:00Z.',
  statements: [{ kind: 'verdict', ...phrase`billing crashed at ${timeOf(Date.parse(began))}.` }],
  began_at: began,
  ended_at: ended,
  cause: 'crash',
  facts: [{ kind: 'evidence', at: began, actor: 'ci (10.0.0.7)', text: 'b-1 ended with exit code 7.' }],
  changes: [
    { at: began, kind: 'stop', subject: 'db', actors: ['ci', 'ops'], text: 'db-1 and db-2 stopped' },
    { at: ended, kind: 'crash', subject: 'billing', text: 'b-1 crashed with exit code 7' },
  ],
  more_changes_since: began,
  affected: ['shop', 'web'],
};

async function why(answer: PreparedAnswer, args: readonly string[] = [], isTerminal = false) {
  member = await ScriptedMember.start(() => answer);
  return run(['why', 'billing', ...args, '--url', member.url], { isTerminal });
}

it('prints the summary, the period, the affected services and the table of changes', async () => {
  expect((await why({ body: crash })).out.split('\n')).toEqual([
    `billing crashed at ${localTime(began)}.`,
    '',
    `Began:    ${localTime(began)}`,
    `Ended:    ${localTime(ended)}, after 6m10s`,
    'Affected: shop, web',
    '',
    'TIME                 SUBJECT  BY             CHANGE',
    `${localTime(began)}  db       ci and 1 more  db-1 and db-2 stopped`,
    `${localTime(ended)}  billing                 b-1 crashed with exit code 7`,
    '',
    `More changes: chora-manifest history --since "${localTime(began)}"`,
    '',
  ]);
});

it('prints only the summary if there was no outage', async () => {
  const body: Explanation = { service: 'billing', summary: 'billing is up.', facts: [], affected: [] };
  expect(await why({ body })).toEqual({ code: 0, out: 'billing is up.\n', err: '' });
});

it("prints the service's leader with the local time of its election", async () => {
  const leaders = [{ instance: 'b-2', since: began, ...phrase`b-2 has led since ${timeOf(Date.parse(began))}.` }];
  const body: Explanation = { service: 'billing', summary: 'billing is up.', facts: [], affected: [], leaders };
  expect((await why({ body })).out).toBe(`billing is up.\n\nLeader:   b-2 has led since ${localTime(began)}.\n`);
});

it('shows every time in the local zone, except in a quotation', async () => {
  const words = phrase`Released at ${timeOf(Date.parse(ended))} with "2026-01-01T04:00:00Z".`;
  const body = { ...crash, statements: [{ kind: 'fact', ...words }] };
  const local = `Released at ${localTime(ended)} with "2026-01-01T04:00:00Z".`;
  expect((await why({ body })).out).toContain(local);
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
  const changes = [{ kind: 'crash', at: began, subject: 'billing', text, actors: ['\u001b'] }];
  const statements = [{ kind: 'fact', text }];
  const { out } = await why({ body: { ...crash, statements, changes, affected: [text] } }, [], true);
  expect(out.split('\n').filter((line) => line.length > 100 || /[\p{Cc}\p{Bidi_Control}]/u.test(line))).toEqual([]);
});
