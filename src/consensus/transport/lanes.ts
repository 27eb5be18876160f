/** Each lane is a separate connection to a peer, so that a large snapshot never delays a heartbeat. */
export const lanes = ['exchange', 'snapshots'] as const;
export type PeerLane = (typeof lanes)[number];
