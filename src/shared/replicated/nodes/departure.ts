/**
 * The reason with which an agent removes its node for `consul leave`. It ends the token from the node's enrolment.
 * `leave_on_terminate` gives no reason, because SIGTERM also comes at each reboot. The log stores this text, so it must not change.
 */
export const leftOnPurpose = 'left the cluster';
