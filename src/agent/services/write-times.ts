/** The times after which the registrar repeats the write of an instance. */

/** Each instance is sent again about this often, which also brings the outputs of its checks up to date. */
export const resendMs = 300_000;

/** After an outage the members may have been restored from a backup, so each instance is sent again within this time. */
export const resendAfterOutageMs = 30_000;

/** By default, a member gives up a request after half of this time. A write that got no response has ended by then. */
export const lateWriteMs = 10_000;

export const firstRetryMs = 500;
export const maxRetryMs = 30_000;

/** Every service waits for the node's own instance, which therefore retries sooner. */
export const maxNodeRetryMs = 5_000;

/** The agent asks this often whether a stored maintenance that the members have refused can begin now. */
export const refusedDrainMs = 10_000;
