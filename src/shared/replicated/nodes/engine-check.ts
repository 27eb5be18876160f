/** The check through which a host agent reports what the container engine says about a container. */

export function engineCheckIdOf(serviceId: string): string {
  return `container:${serviceId}`;
}

export const containerStarting = { status: 'critical', output: 'The container is starting' } as const;

/** The container's own health check passes, which shows a safe restart that it is ready. */
export const containerHealthy = { status: 'passing', output: 'The container is healthy' } as const;

/**
 * The container ran when its engine fell silent. It is presumed to be up, so it keeps all its traffic, but does not count
 * towards a minimum. The state machine recognises the text, so a change needs a feature level.
 */
export const engineSilent = {
  status: 'warning',
  output: 'The engine does not say whether the container runs',
} as const;

export function isEngineSilent({ status, output }: { readonly status: string; readonly output?: string }): boolean {
  return status === engineSilent.status && output === engineSilent.output;
}
