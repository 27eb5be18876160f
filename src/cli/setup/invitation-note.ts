/** Follows each printed command that contains an invitation. */
export const invitationFileNote =
  'sudo logs its arguments. To keep an invitation out of that log, save its line in a file, and run: chora-manifest setup --invitation-file FILE\n';
