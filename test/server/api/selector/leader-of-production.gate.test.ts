import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../dns/dns-member.ts';
import { interfacesAt, numbersIn, openWays } from './ways.ts';

test('each interface finds a leader without an environment as the leader of production, and not of staging', async () => {
  const running = await startMember();
  const ways = await openWays(running.member, running.url);
  onTestFinished(async () => {
    await ways.close();
    await running.stop();
  });
  for (const [at, environment] of [undefined, 'production', 'staging'].entries()) {
    const [id, interfaces, metadata] = [`at-${at + 1}`, interfacesAt(at + 1), environment ? { environment } : {}];
    await running.member.registry.register({ name: 'db', id, version: '1.0.0', interfaces, metadata, candidate: true });
  }
  // A caller that chooses by tags or labels itself sees only the instance's own environment.
  for (const way of ways.all.filter(({ choosesItself, title }) => !choosesItself && title !== 'prometheus, labels')) {
    for (const [environment, leader] of [
      ['production', 1],
      ['staging', 3],
    ] as const) {
      const response = way.ask({ service: 'db', environment, leader: true, region: 'local' });
      if (response) expect(numbersIn(await response), `${way.title} in ${environment}`).toEqual([leader]);
    }
  }
});
