import type { InstanceCommand } from '../../../src/shared/replicated/machine.ts';
import type { ClientCommand } from '../../../src/state/registry/command-codecs.ts';

/**
 * The client commands that do not carry the environments of their caller, each with the reason. A new command fails to
 * compile until it is an `InstanceCommand` or has a row here.
 */
export const withoutBoundary: Readonly<Record<Exclude<ClientCommand, InstanceCommand>['type'], string>> = {
  heartbeats: 'Many callers share one command, so the member checks each heartbeat before it adds the lease.',
  'report-checks': 'It names only leases. A member checks each result of a host agent before it adds the lease.',
  'create-token': 'It changes no instance.',
  'update-token': 'It changes no instance.',
  'invite-nodes': 'It changes no instance.',
  'revoke-node-invitation': 'It changes no instance.',
  'enrol-node': 'It changes no instance.',
  'delete-token': 'It changes no instance.',
  'note-token-use': 'It changes no instance.',
  'record-audit': 'It changes no instance.',
  'align-rosters': 'It changes no instance.',
  'transact-keys': 'It changes no instance.',
  'create-session': 'It changes no instance.',
  'destroy-session': 'It changes no instance.',
  'open-source': 'It has its own list of environments, which applies to all instances of the source.',
  'change-source': 'It has its own list of environments, because each of its items is refused separately.',
  'delete-source': 'It has its own list of environments, which applies to all instances of the source.',
  'set-node-maintenance': 'It has a list of environments for each of its services.',
  expect: 'It names its environment, so the member can check it.',
  'claim-lock': 'It names its environment, so the member can check it.',
  'revoke-lock': 'It names its environment, so the member can check it.',
  'release-claim': 'A claim never changes its environment, so the member can check it.',
};
