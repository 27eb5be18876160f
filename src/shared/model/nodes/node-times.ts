/** The times that host agents and members must agree on. */

/** An agent renews all its instances this often. */
export const nodeHeartbeatSeconds = 3;

/** This long after the last heartbeat, the instances of a node become critical and its default sessions end. */
export const nodeCriticalSeconds = 15;

/** This long after they have become critical, the instances of a silent node are removed. */
export const nodeRemovalSeconds = 72 * 3_600;

/** The time that the holder of a lock gets to stop its work, between the failure of its read and the end of its session. */
const stoppingSeconds = 2;

/**
 * An agent that has reached no member with a leader for this long must have failed its blocking reads of keys and
 * sessions. The last heartbeat can be one interval older than the last contact, and the session can end
 * `nodeCriticalSeconds` after that heartbeat. The lock delay is no margin, because a session can set it to 0.
 */
export const lockReadsFailSeconds = nodeCriticalSeconds - nodeHeartbeatSeconds - stoppingSeconds;
