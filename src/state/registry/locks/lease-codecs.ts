import { levelFor } from '../../../shared/replicated/feature-levels.ts';
import { checkSession, maxSessionIdCharacters } from '../../../shared/replicated/keys/sessions.ts';
import type { LeaseCommand } from '../../../shared/replicated/locks/lease-commands.ts';
import type { Table } from '../command-codecs.ts';
import { checkClaim, checkClaimName, checkLock, lockFromWire, lockToWire, sessionFromWire } from './lease-encoding.ts';

/** The codecs of the command table for claims and sessions. */
export const leaseCodecs: Pick<Table, LeaseCommand['type']> = {
  'claim-lock': {
    field: 'claimLock',
    level: levelFor.locks,
    toWire: (command) => ({ ...command, ...lockToWire(command) }),
    fromWire(body) {
      const { claimId, owner, ttl, queue, maxBytes } = body;
      return { type: 'claim-lock', ...lockFromWire(body), claimId, owner, ttl, queue, maxBytes };
    },
    check: checkClaim,
  },
  'release-claim': {
    field: 'releaseClaim',
    level: levelFor.locks,
    toWire: ({ name, claimId }) => ({ name, claimId }),
    fromWire: ({ name, claimId }) => ({ type: 'release-claim', name, claimId }),
    check: checkClaimName,
  },
  'revoke-lock': {
    field: 'revokeLock',
    level: levelFor.locks,
    toWire: (command) => ({ ...lockToWire(command), fencingToken: command.fencingToken ?? 0 }),
    fromWire: ({ fencingToken, ...lock }, { actor }) => ({
      type: 'revoke-lock',
      ...lockFromWire(lock),
      ...(fencingToken ? { fencingToken } : {}),
      ...(actor ? { actor } : {}),
    }),
    check: checkLock,
  },
  'create-session': {
    field: 'createSession',
    level: levelFor.locks,
    toWire: ({ session, maxBytes }) => ({ ...session, lifeMs: session.lifeMs ?? 0, maxBytes }),
    fromWire: (body) => ({ type: 'create-session', session: sessionFromWire(body), maxBytes: body.maxBytes }),
    check: ({ session }) => checkSession(session),
  },
  'destroy-session': {
    field: 'destroySession',
    level: levelFor.locks,
    toWire: ({ id }) => ({ id }),
    fromWire: ({ id }) => ({ type: 'destroy-session', id }),
    check({ id }) {
      if (id.length > maxSessionIdCharacters) throw new Error('The id of its session is too long.');
    },
  },
};
