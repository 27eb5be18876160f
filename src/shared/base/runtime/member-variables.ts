/**
 * The variables with which a member should start. By default, glibc gives each thread its own arena, and one arena cannot
 * use the free memory of another. glibc reads the limit only when a process starts, so the image, the Helm chart, the
 * systemd unit and the launcher of the Linux packages set it too.
 */
export const memberVariables = { MALLOC_ARENA_MAX: '2' } as const;

/** Returns a line for the log of a member that was started without these variables, as from the npm package. */
export function adviseOnVariables(environment: NodeJS.ProcessEnv, platform: NodeJS.Platform): string | null {
  const isLimited = environment.MALLOC_ARENA_MAX !== undefined || environment.GLIBC_TUNABLES?.includes('arena_max');
  if (platform !== 'linux' || isLimited) return null;
  return `this member needs less memory if you start it with the variable MALLOC_ARENA_MAX=${memberVariables.MALLOC_ARENA_MAX}`;
}
