import type { Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import type { EtcdSystem } from '../systems/etcd-system.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';

/** Lease times for loads in which instances are not to expire, however seldom the load comes to one. */
export const longLeases = {
  MANIFEST_HEARTBEAT_INTERVAL: '3600',
  MANIFEST_UNHEALTHY_AFTER: '43200',
  MANIFEST_REMOVE_AFTER: '86400',
};

export interface Fleets {
  /** One for each of `nodes`. */
  readonly manifests: readonly [ManifestSystem, ...ManifestSystem[]];
  readonly etcd: EtcdSystem | null;
}

/** All systems with the same records in them. */
export async function startFleets(stage: Stage, instances: number, nodes = stage.nodes): Promise<Fleets> {
  const manifests: ManifestSystem[] = [];
  const { previous: program } = stage.settings;
  for (const variant of [...nodes.map((node) => ({ node })), ...(program === undefined ? [] : [{ program }])]) {
    const manifest = await stage.startManifest({ env: longLeases, ...variant });
    if (instances > 0) await seed(stage, manifest, instances);
    manifests.push(manifest);
  }
  const etcd = await stage.startEtcd();
  if (etcd && instances > 0) await seed(stage, etcd, instances);
  return { manifests: manifests as [ManifestSystem], etcd };
}

/** The systems of `--secure`, with the same records in them. */
export async function startSecured(stage: Stage, instances: number, withEtcd = true) {
  const manifests: ManifestSystem[] = [];
  if (!stage.settings.secure) return { manifests, etcd: null };
  for (const security of ['token', 'TLS'] as const) {
    const manifest = await stage.startManifest({ env: longLeases, security });
    await seed(stage, manifest, instances);
    manifests.push(manifest);
  }
  const etcd = withEtcd ? await stage.startEtcd({ hasTls: true }) : null;
  if (etcd) await seed(stage, etcd, instances);
  return { manifests, etcd };
}
