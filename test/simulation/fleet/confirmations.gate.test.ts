import { expect, onTestFinished, test, vi } from 'vitest';
import { ConfirmedResults } from '../../../src/member/service/confirmed-results.ts';
import { live } from './live.ts';

const day = `fleet members=1 hosts=3
service web health=agent on=h1,h2,h3
30s kill-members 1 for=3
55s end`;

test("the fleet's agents confirm their instances after a restart", async () => {
  const confirm = vi.spyOn(ConfirmedResults.prototype, 'confirm');
  onTestFinished(() => confirm.mockRestore());
  const story = await live(day);
  expect(story.breaches, story.text).toEqual([]);
  const confirmed = await Promise.all(confirm.mock.results.map(({ value }) => value));
  expect(confirmed.flat().map(({ name }) => name)).toEqual(['web', 'web', 'web']);
});
