import { expect, test } from 'vitest';
import { isLongRun } from '../../long-run.ts';
import { KilledServers, quietSecond } from './killed-servers.ts';
import { service } from './stage.ts';

test('dead ids leave no vacancy and no surplus behind, so the next crash raises the alarm', {}, () => {
  for (let seed = 0; seed < (isLongRun ? 600 : 160); seed++) {
    const servers = new KilledServers(seed);
    const { size, acts } = servers;
    const story = `seed ${seed}: ${acts.join('; ')}`;
    for (let second = 0; second < quietSecond; second++) servers.step();
    expect(servers.state.rosters.of(service), story).toMatchObject([{ serving: size, usual: size, surplus: [] }]);
    servers.crash(`${service}/h0-0`);
    expect(servers.verdict(), story).toMatchObject({ state: 'degraded', serving: size - 1, served_before: size });
  }
});
