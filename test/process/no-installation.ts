/** A command that does not inherit the variables of the tests needs these, or it could find a real member in /etc. */
export const noInstallation = { CHORA_MANIFEST_ROOT: '/nonexistent' } as const;
