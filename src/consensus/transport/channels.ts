/** Each channel is a separate connection to a peer, so that a large snapshot never delays a heartbeat. */
export const channels = ['exchange', 'snapshots'] as const;
export type PeerChannel = (typeof channels)[number];
