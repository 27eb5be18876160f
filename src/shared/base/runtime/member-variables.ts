/**
 * The variables with which a member should start. By default, glibc gives each thread its own arena, and one arena cannot
 * use the free memory of another. glibc reads the limit only when a process starts, so the image, the Helm chart, the
 * systemd unit and the launcher of the Linux packages set it too.
 */
export const memberVariables = { MALLOC_ARENA_MAX: '2' } as const;
