import { endpointsOf } from '../../shared/replicated/endpoints.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** The version of an instance whose Service has no valid label. */
export const noVersion = '0.0.0';

/** A pod that moves between EndpointSlices can be missing for a moment, so it is remembered for this time. */
const rememberedMs = 300_000;

export interface ExportedPod {
  /** The id of the pod's instance. A StatefulSet gives the same id to each successor of a pod. */
  readonly id: string;
  readonly host: string;
  readonly uid?: string | undefined;
}

interface Remembered extends Omit<ExportedPod, 'id'> {
  readonly version: string;
  /** When the pod was first missing. */
  readonly missingSinceMs?: number;
}

/**
 * Remembers the version with which each pod of one service was first exported. A rollout changes the label of the Service
 * at once, while the old pods still run the old version.
 */
export class PodVersions {
  readonly #pods = new Map<string, Remembered>();
  readonly #onKept: (kept: string, label: string) => void;
  readonly #notedLabels = new Set<string>();

  /**
   * @param earlier the instances of an earlier sync. They show no uid, so only a new address reveals a successor
   * @param onKept is called once for each label that a pod does not take
   */
  constructor(earlier: readonly InstanceRecord[] = [], onKept: (kept: string, label: string) => void = () => {}) {
    this.#onKept = onKept;
    for (const { id, version, interfaces } of earlier)
      this.#pods.set(id, { version, host: endpointsOf(interfaces)[0]?.host ?? '' });
  }

  /** A pod without a version takes the first label that its Service gets. */
  versionOf({ id, host, uid }: ExportedPod, ofService: string): string {
    const known = this.#pods.get(id);
    const isSame = known?.uid !== undefined ? known.uid === uid : known?.host === host;
    const version = known && isSame && known.version !== noVersion ? known.version : ofService;
    this.#pods.set(id, { host, uid, version });
    if (version !== ofService && !this.#notedLabels.has(ofService)) {
      this.#notedLabels.add(ofService);
      this.#onKept(version, ofService);
    }
    return version;
  }

  /** Forgets the pods that have been missing for long. */
  keepOnly(presentIds: ReadonlySet<string>, nowMs: number): void {
    for (const [id, pod] of this.#pods) {
      if (presentIds.has(id)) continue;
      if (pod.missingSinceMs === undefined) this.#pods.set(id, { ...pod, missingSinceMs: nowMs });
      else if (nowMs - pod.missingSinceMs > rememberedMs) this.#pods.delete(id);
    }
  }
}
