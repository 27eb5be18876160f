export interface IconShape {
  readonly path: string;
  readonly colour: 'live' | 'warn' | 'bad' | 'soft';
  readonly isFilled?: true;
}

const cross = 'M2.5 2.5l7 7m0-7l-7 7';
const warning = { path: 'M6 2 10.5 10H1.5z', colour: 'warn', isFilled: true } as const;

/** Each state and each kind of change has a shape, so that users do not depend on colour alone. */
export const shapes = {
  up: { path: 'M6 3a3 3 0 1 0 .1 0z', colour: 'live', isFilled: true },
  // The arrow means that the service is up in a peer region.
  remote: { path: 'M1.5 6H10M6.5 2.5 10 6l-3.5 3.5', colour: 'live' },
  // The stop sign means that the instances of the service have failed.
  down: { path: 'M3.5 0h5L12 3.5v5L8.5 12h-5L0 8.5v-5zM2.5 5v2h7V5z', colour: 'bad', isFilled: true },
  unhealthy: warning,
  // A degraded service has lost some of its instances. It gets a warning, because the cross means that none is left.
  degraded: warning,
  unknown: { path: 'M6 2a4 4 0 1 0 .1 0z', colour: 'soft' },
  // The pause sign means that the instance still runs, but gets no new requests.
  draining: { path: 'M4 2v8M8 2v8', colour: 'soft' },
  missing: { path: cross, colour: 'bad' },
  registered: { path: 'M6 2v8M2 6h8', colour: 'soft' },
  deregistered: { path: 'M2 6h8', colour: 'soft' },
  expired: { path: cross, colour: 'bad' },
  version: { path: 'M6 10.5V2M2.5 5.5 6 2l3.5 3.5', colour: 'soft' },
  rollback: { path: 'M6 1.5V10M2.5 6.5 6 10l3.5-3.5', colour: 'soft' },
  updated: { path: 'M1.5 7.5c1.5-3.5 3-3.5 4.5-1.5s3 2 4.5-1.5', colour: 'soft' },
  leader: { path: 'M6 1l5 5-5 5-5-5z', colour: 'live', isFilled: true },
  follower: { path: 'M6 2l4 4-4 4-4-4z', colour: 'soft' },
} as const satisfies Record<string, IconShape>;

export type IconName = keyof typeof shapes;
