import type { Goal, Row } from './scenario.ts';

/** What a case wants of Manifest, compared with etcd. */
export type Wanted = { readonly throughputAtLeast: number } | { readonly p50AtMost: number };

/** A bare socket that sends the same bytes may be this many times as fast. */
export const mostTimesFloor = 2;

const figure = (row: Row, key: string) => Number(row.values[key]);

/** @param etcd absent if it is not measured: the goal is then not met */
export function goalOf(text: string, wanted: Wanted, own: Row, etcd: Row | undefined, floor: Row): Goal {
  const isLatency = 'p50AtMost' in wanted;
  const key = isLatency ? 'p50Ms' : 'operationsPerSecond';
  const ratio = etcd ? figure(own, key) / figure(etcd, key) : Number.NaN;
  const perSecond = (row: Row) => (isLatency ? 1_000 / figure(row, key) : figure(row, key));
  return {
    text,
    system: own.system,
    wanted: isLatency ? `p50 at most ${wanted.p50AtMost} × etcd` : `at least ${wanted.throughputAtLeast} × etcd`,
    measured: etcd ? `${ratio.toFixed(2)} ×` : 'no etcd',
    met: isLatency ? ratio <= wanted.p50AtMost : ratio >= wanted.throughputAtLeast,
    perSecond: { own: perSecond(own), etcd: etcd ? perSecond(etcd) : null, floor: perSecond(floor) },
    ...(isLatency && { waitsForDisk: true }),
  };
}

/** How many times as fast the bare socket is; `null` for a goal without one. */
export function floorOf({ perSecond }: Goal): Pick<Goal, 'measured' | 'met'> | null {
  if (!perSecond) return null;
  const times = perSecond.floor / perSecond.own;
  return { measured: `${times.toFixed(2)} ×`, met: times <= mostTimesFloor };
}
