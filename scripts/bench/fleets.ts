import type { Stage } from './scenario.ts';
import { seed } from './seed.ts';
import type { EtcdOptions } from './systems/etcd-system.ts';
import type { ManifestOptions } from './systems/manifest-system.ts';
import type { System } from './systems/system.ts';

/** Lease times for loads in which instances are not to expire, however seldom the load comes to one. */
export const longLeases = {
  MANIFEST_HEARTBEAT_INTERVAL: '3600',
  MANIFEST_UNHEALTHY_AFTER: '43200',
  MANIFEST_REMOVE_AFTER: '86400',
};

export interface Fleets {
  readonly manifests: readonly System[];
  readonly etcds: readonly System[];
}

export function everyEtcd({ etcds }: Stage): EtcdOptions[] {
  return etcds.map((binary) => ({ binary }));
}

/** One cluster for each variant and for `--previous`, all with the same records. */
export async function startFleets(
  stage: Stage,
  instances: number,
  variants: readonly ManifestOptions[] = [{}],
  ofEtcd: readonly EtcdOptions[] = everyEtcd(stage),
): Promise<Fleets> {
  const { previous: program } = stage.settings;
  const manifests: System[] = [];
  const etcds: System[] = [];
  const add = async (systems: System[], system: System | null) => {
    if (system && instances > 0) await seed(stage, system, instances);
    if (system) systems.push(system);
  };
  const ofPrevious = program === undefined ? [] : [{ ...variants[0], program }];
  for (const variant of stage.startsPreviousFirst ? [...ofPrevious, ...variants] : [...variants, ...ofPrevious]) {
    await add(manifests, await stage.startManifest({ env: longLeases, ...variant }));
  }
  for (const variant of ofEtcd) await add(etcds, await stage.startEtcd(variant));
  return { manifests, etcds };
}
