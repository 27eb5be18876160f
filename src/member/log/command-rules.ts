/**
 * This table says how a member treats each command of a client on its way into the log, and under load. A new command
 * does not compile until it has a rule. `state/registry/command-table.ts` says how a command is stored.
 */

import { memoryOfSession } from '../../shared/replicated/keys/sessions.ts';
import { type TransactKeysCommand, valueBytesOf } from '../../shared/replicated/keys/transactions.ts';
import type { ClaimName } from '../../shared/replicated/locks/lease-commands.ts';
import type { ResignCommand } from '../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import { isRenewal } from '../../shared/replicated/sources/source-commands.ts';
import { memoryOf } from '../../shared/replicated/stored/logged-registration.ts';
import { memoryOfHeader } from '../../state/registry/catalog/packed-registration.ts';
import type { ClientCommand } from '../../state/registry/commands.ts';
import type { RegistryState } from '../../state/registry/registry-state.ts';

export interface Rule<C> {
  /**
   * The share of the pending writes and of the uncommitted log that the command may use. The rest is reserved for
   * commands with a larger share, which are also sent first.
   */
  readonly share: number;
  /** The share of the memory for pending writes that the command may use. It is infinite for small commands. */
  readonly memoryShare: number;
  /** Whether the command gives up a lock or a leadership. All members then learn of its commit at once. */
  readonly freesLock: boolean;
  /** Whether the command is rejected if its request may have waited during a pause of the process. */
  readonly isRejectedIfOld: boolean;
  /** Names what the command changes. Commands with the same subject keep their order. */
  subjectOf(command: C): string | null;
  /** Returns the estimated heap that the command takes until it is applied. */
  memoryOf(command: C): number;
  /** Whether the command passes while the remembered results of writes exceed their memory limit. */
  passesRateLimit(command: C, state: RegistryState): boolean;
}

const shares = {
  /** A lost heartbeat can remove a healthy instance. */
  heartbeats: 1,
  /** These writes free memory or a lock, take traffic away from an instance, or come from an operator. */
  urgent: 0.9,
  ordinary: 0.8,
  /** Keys and new claims must not keep a service from registering. */
  last: 0.7,
} as const;

/** Large values of keys, large sessions and the changes of sources must leave room for registrations. */
const bulkyMemoryShare = 1 / 2;

/** Estimated memory of a command, without its lists and its long texts. */
const bytesPerCommand = 500;

/** Consul's release also writes a value. With a larger value than this, it must not go before registrations. */
const maxBytesOfRelease = 16 * 1024;

const small = {
  memoryShare: Number.POSITIVE_INFINITY,
  freesLock: false,
  isRejectedIfOld: true,
  subjectOf: () => null,
  memoryOf: () => bytesPerCommand,
  passesRateLimit: () => false,
} as const;

/**
 * Others wait for a lock, so its holder can always give it up. Only a write that ends a grant passes the rate limit, so
 * a client cannot fill the memory by repeating a release.
 * @param isHeld returns whether the command would end a grant in this state
 */
function freeingLock<C>(
  isHeld: (command: C, state: RegistryState) => boolean,
): Pick<Rule<C>, 'share' | 'freesLock' | 'passesRateLimit'> {
  return { share: shares.urgent, freesLock: true, passesRateLimit: isHeld };
}

const instanceOf = ({ name, id }: InstanceKey): string => `${name}/${id}`;
const claimOf = ({ name, claimId }: ClaimName): string => `claim ${name} ${claimId}`;
const sessionOf = (id: string): string => `session ${id}`;

/** Members write their reports by themselves, and at a bounded rate. */
const reports: Rule<{ readonly reports: readonly unknown[] }> = {
  ...small,
  share: shares.urgent,
  isRejectedIfOld: false,
  memoryOf: (command) => bytesPerCommand * command.reports.length,
  passesRateLimit: () => true,
};

/** The calls for tokens do not carry the time at which they arrived. */
const token = { ...small, share: shares.urgent, isRejectedIfOld: false } as const;

const keyWrite: Rule<TransactKeysCommand> = {
  ...small,
  share: shares.last,
  memoryShare: bulkyMemoryShare,
  subjectOf({ operations }) {
    const step = operations.find((each) => 'session' in each);
    return step ? sessionOf(step.session) : null;
  },
  // Keys and values are in memory twice: in the command, and in its encoding.
  memoryOf: ({ operations }) =>
    operations.reduce((sum, { key }) => sum + bytesPerCommand + 2 * key.length, 2 * valueBytesOf(operations)),
  // A deletion of keys frees more memory than its result takes. A release with a large value passes too.
  passesRateLimit: ({ operations }, { keys }) => keys.wouldShrink(operations) || keys.wouldUnlock(operations),
};

const keyRelease: Rule<TransactKeysCommand> = {
  ...keyWrite,
  ...freeingLock<TransactKeysCommand>(({ operations }, { keys }) => keys.wouldUnlock(operations)),
  // A release finds room when other writes of keys have used up theirs, and still leaves room for registrations.
  memoryShare: 3 / 4,
};

function isRelease({ operations }: TransactKeysCommand): boolean {
  return operations.length === 1 && operations[0]?.verb === 'unlock' && valueBytesOf(operations) <= maxBytesOfRelease;
}

/** An entry is a function if the rule depends on the content of the command. */
type RuleEntry<C> = Rule<C> | ((command: C) => Rule<C>);

const table: { readonly [C in ClientCommand as C['type']]: RuleEntry<C> } = {
  // A command that names only leases needs no order, because a lease exists only after its registration.
  heartbeats: {
    ...small,
    share: shares.heartbeats,
    isRejectedIfOld: false,
    memoryOf: ({ leaseIds }) => bytesPerCommand + 8 * leaseIds.length,
    passesRateLimit: () => true,
  },

  register: {
    ...small,
    share: shares.ordinary,
    memoryShare: 1,
    subjectOf: ({ registration }) => instanceOf(registration),
    memoryOf: ({ registration }) => bytesPerCommand + memoryOfHeader(registration),
  },
  deregister: {
    ...small,
    share: shares.urgent,
    subjectOf: instanceOf,
    // A deregistration frees more memory than it takes, and a stopped service must not stay listed.
    passesRateLimit({ name, id, leaseId }, { catalog }) {
      const listed = catalog.leaseIdOf(name, id);
      return listed !== null && (leaseId ?? listed) === listed;
    },
  },
  resign: {
    ...small,
    ...freeingLock<ResignCommand>((command, state) => state.wouldResign(command)),
    subjectOf: instanceOf,
  },
  'set-maintenance': { ...small, share: shares.urgent, subjectOf: instanceOf },
  'set-node-maintenance': {
    ...small,
    share: shares.urgent,
    memoryShare: 1,
    subjectOf: ({ node }) => `node ${node.toLowerCase()}`,
    memoryOf: ({ services }) => bytesPerCommand * (1 + services.length),
  },
  // Consul's clients send the result of a check in place of a heartbeat, and a late heartbeat counts too.
  'set-check': { ...small, share: shares.urgent, subjectOf: instanceOf, isRejectedIfOld: false },
  expect: { ...small, share: shares.ordinary, subjectOf: ({ name }) => `service ${name}` },
  'report-checks': reports,
  'record-audit': reports,
  'align-rosters': {
    ...small,
    share: shares.last,
    memoryShare: bulkyMemoryShare,
    isRejectedIfOld: false,
    memoryOf: ({ lines }) => lines.reduce((total, line) => total + 2 * line.length, bytesPerCommand),
    // Its result is not remembered.
    passesRateLimit: () => true,
  },

  'create-token': token,
  'update-token': token,
  'invite-nodes': token,
  'revoke-node-invitation': token,
  'enrol-node': { ...token, share: shares.ordinary },
  'delete-token': token,
  'note-token-use': { ...token, share: shares.ordinary },

  'open-source': { ...small, share: shares.ordinary },
  'change-source': {
    ...small,
    share: shares.ordinary,
    memoryShare: bulkyMemoryShare,
    memoryOf({ puts, removals, doubts = [] }) {
      const ofKeys = removals.concat(doubts).reduce((total, { name, id }) => total + 2 * (name.length + id.length), 0);
      const ofPuts = puts.reduce((total, { registration }) => total + memoryOf(registration), 0);
      return bytesPerCommand * (1 + puts.length) + ofKeys + ofPuts;
    },
    // The result of a renewal is not remembered, and a source that is not renewed becomes stale.
    passesRateLimit: isRenewal,
  },
  'delete-source': { ...small, share: shares.ordinary },

  'transact-keys': (command) => (isRelease(command) ? keyRelease : keyWrite),

  'claim-lock': { ...small, share: shares.last, subjectOf: claimOf },
  // A late release of a claim or of a session is harmless, because it can end only the caller's own lease.
  'release-claim': {
    ...small,
    ...freeingLock<ClaimName>((claim, { claims }) => claims.find(claim) !== undefined),
    subjectOf: claimOf,
    isRejectedIfOld: false,
  },
  'revoke-lock': { ...small, share: shares.urgent },
  'create-session': {
    ...small,
    share: shares.last,
    memoryShare: bulkyMemoryShare,
    subjectOf: ({ session }) => sessionOf(session.id),
    memoryOf: ({ session }) => bytesPerCommand + 2 * memoryOfSession(session),
  },
  'destroy-session': {
    ...small,
    ...freeingLock<{ readonly id: string }>(({ id }, { sessions }) => sessions.find(id) !== undefined),
    subjectOf: ({ id }) => sessionOf(id),
    isRejectedIfOld: false,
  },
};

export function ruleOf(command: ClientCommand): Rule<ClientCommand> {
  const entry = table[command.type] as RuleEntry<ClientCommand>;
  return typeof entry === 'function' ? entry(command) : entry;
}
