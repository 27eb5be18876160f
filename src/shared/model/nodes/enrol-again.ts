/** The remedy for a host agent whose own token the cluster does not know. */
export const enrolAgain =
  'If the token of a host agent was deleted or lost in a restore, run "chora-manifest setup" on that host with a new invitation from "chora-manifest nodes invite", but first run "chora-manifest nodes remove NAME" on a member if its node is still listed.';
