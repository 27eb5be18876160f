import type { Command } from '../../../shared/replicated/machine.ts';
import { codecOf } from '../command-table.ts';
import { levelOf } from '../levels.ts';

/**
 * Returns whether a command has no effect, because the cluster's feature level is too low for it. A new type of command needs
 * no case here, because a member refuses a command above the cluster's level before it enters the log.
 */
export function isIgnoredAt(featureLevel: number, command: Command): boolean {
  switch (command.type) {
    // The content of these commands counts, and so does the limit of their caller.
    case 'note-cluster':
    case 'transact-keys':
    case 'update-token':
    case 'invite-nodes':
    case 'revoke-node-invitation':
    case 'enrol-node':
      return featureLevel < levelOf(command);
    // Only the type of these commands counts.
    case 'record-audit':
    case 'claim-lock':
    case 'release-claim':
    case 'revoke-lock':
    case 'create-session':
    case 'destroy-session':
    case 'open-source':
    case 'change-source':
    case 'delete-source':
    case 'set-node-maintenance':
    case 'expect':
    case 'align-rosters':
      return featureLevel < codecOf(command.type).level;
    default:
      return false;
  }
}
