import { nodeLimitOf } from '../../../shared/replicated/access/node-limits.ts';
import { environmentSpelled } from '../../../shared/replicated/environment-names.ts';
import { levelFor } from '../../../shared/replicated/feature-levels.ts';
import { fitsOlderReleases } from '../../../shared/replicated/keys/transactions.ts';
import type { Command } from '../../../shared/replicated/machine.ts';
import { codecOf } from '../command-table.ts';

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
      return featureLevel < Math.max(codecOf(command.type).level, ...levelsOfContent(command));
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

function* levelsOfContent(command: Command): Generator<number> {
  if (nodeLimitOf(command)) yield levelFor.nodeLimits;
  if (command.type === 'note-cluster' && command.silence) yield levelFor.massSilence;
  if (command.type === 'transact-keys' && !fitsOlderReleases(command.operations)) yield levelFor.largeTransactions;
  if (command.type !== 'update-token' && command.type !== 'invite-nodes') return;
  if (command.read_services) yield levelFor.limitedReaders;
  if (command.environments?.some((pattern) => !environmentSpelled(pattern))) yield levelFor.furtherEnvironments;
}
