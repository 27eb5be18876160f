import { expect, test } from 'vitest';
import { live } from './live.ts';

const day = `
fleet members=1 hosts=2
service web health=heartbeats on=h1,h2
service db health=agent on=h1,h2 min_up=0
30s reboot h1,h2
150s end
`;

test('simultaneous reboots take turns for a self-registered service', async () => {
  const { breaches, text } = await live(day);
  expect(breaches, text).toEqual([]);
  expect(text.match(/the restart of h\d has succeeded/g), text).toHaveLength(2);
});
