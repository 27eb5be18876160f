/** An additional instance counts after this time. A start, a restart and a reboot get the same time, as in Kubernetes. */
export const graceMs = 600_000;
