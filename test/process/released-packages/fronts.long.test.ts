/** The gateway and the host agent of release 0.6.0 know no limited readers, so the member alone must keep the limit. */

import { expect, test } from 'vitest';
import { useVirtualTime } from '../../virtual-time.ts';
import { routes } from '../../visibility/routes.ts';
import type { Fronts } from '../../visibility/site.ts';
import { Trial } from '../../visibility/trial.ts';
import { isLimited, usualViewers } from '../../visibility/viewers.ts';
import { buildPackage, builds, importFrom } from './packages.ts';

const seed = Number(process.env.VISIBILITY_SEED ?? 1);

useVirtualTime();

async function releasedFronts(): Promise<Fronts> {
  const root = await buildPackage(builds['level 13']);
  const paths = ['server/serve-gateway.js', 'agent/host-agent.js', 'agent/config/read-configuration.js'];
  return Object.assign({}, ...(await Promise.all(paths.map((path) => importFrom(root, path)))));
}

test.each(usualViewers.filter(isLimited))(
  'the released gateway and host agent show $title nothing that is hidden',
  async (viewer) => {
    const trial = await Trial.start(viewer, seed, await releasedFronts());
    await trial.apply(trial.history.beginning());
    const open = [
      ...(await trial.openWatches('with the state')),
      await trial.openLongPolls(),
      await trial.openXdsStream(),
    ];
    await trial.apply(trial.history.changes(30));
    const fence = trial.history.fence();
    await trial.apply([fence]);
    await trial.advance(500);
    for (const end of open) await end(fence.life.id);
    const tempted = new Set<string>();
    for (const route of routes) {
      for (const entrance of route.entrances.filter((each) => each !== 'member')) {
        for (let count = 0; count < 3; count++) if ((await trial.ask(route, entrance)).hasHidden) tempted.add(entrance);
      }
    }
    expect([...tempted].sort()).toEqual(['agent', 'gateway']);
    expect(await trial.checkOwnStateOfAgent()).toEqual(new Set([403]));
    expect(await trial.checkMemoryOfAgent()).toBeGreaterThan(0);
    expect(trial.leaks).toEqual([]);
  },
  300_000,
);
