import type { Member } from '../../../src/member/member.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { KeyOperation } from '../../../src/shared/replicated/keys/keys.ts';
import type { Host } from '../hosts.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedWorld } from '../world.ts';
import type { Failure, LockCalls, Reply } from './surroundings.ts';

const timeoutMs = 1_500;

const notFound: ReadonlySet<string> = new Set(['not_found', 'service_not_found', 'service_gone']);

/** Sends each call to a random simulated member. A few requests and responses are slow, and a few responses are lost. */
export function memberCalls(world: SimulatedWorld, random: SimulatedRandom, hosts: readonly Host[]): LockCalls {
  const travel = (arrive: () => void) =>
    world.after(random.chance(0.02) ? random.around(500) : random.around(1), arrive);

  const failureOf = (error: unknown): Failure => {
    if (error instanceof RegistryError && error.code === 'service_unavailable') return 'rejected';
    if (!(error instanceof RegistryError) || error.code !== 'outcome_unknown')
      world.violate('client-error', `a call fails with ${(error as Error).stack}`);
    return 'unknown';
  };

  const send = <T>(operation: (member: Member) => Promise<T>): Reply<T> =>
    new Promise((resolve) => {
      world.after(timeoutMs, () => resolve('unknown'));
      travel(() => {
        const { member, process } = random.pick(hosts);
        if (!member || !process) return resolve('rejected');
        process.run(async () => {
          const reply = await operation(member).catch(failureOf);
          if (process.isAlive && !random.chance(0.01)) travel(() => resolve(reply));
        });
      });
    });

  const find = <T>(operation: (member: Member) => Promise<T>): Reply<T | null> =>
    send((member) =>
      operation(member).catch((error: unknown) => {
        if (error instanceof RegistryError && notFound.has(error.code)) return null;
        throw error;
      }),
    );

  const transact = (step: KeyOperation) => send(async ({ keys }) => (await keys.transact([step])).isApplied);
  const allow = () => {};

  return {
    readKey: (key) =>
      send(async ({ keys }) => {
        const [entry] = (await keys.read({ key, isPrefix: false })).entries;
        return entry ? { value: Buffer.from(entry.value).toString(), index: entry.modifyIndex } : null;
      }),
    setKey: (key, text, index) => {
      const stored = { key, value: Buffer.from(text), flags: '0' };
      return transact(index === undefined ? { verb: 'set', ...stored } : { verb: 'cas', ...stored, index });
    },
    deleteKey: (key) => transact({ verb: 'delete', key }),

    claim: (name, claim_id, ttl, queue) => send(({ locks }) => locks.claim({ name, claim_id, ttl, queue }, {})),
    renewClaim: (name, claim_id) => find(({ locks }) => locks.renew({ name, claim_id }, {})),
    readClaim: (name, claim_id) => find(({ locks }) => locks.awaitClaim({ name, claim_id }, {})),
    releaseClaim: (name, claim_id) => send(async ({ locks }) => (await locks.release({ name, claim_id }, {})).released),
    revoke: (name) => find(({ locks }) => locks.revoke({ name }, {})),

    createSession: (lifeSeconds) => {
      const request = {
        id: [8, 4, 4, 4, 12].map((digits) => random.hex(digits)).join('-'),
        name: '',
        node: 'simulated',
        ttlText: `${lifeSeconds / 2}s`,
        lifeMs: lifeSeconds * 1_000,
        lockDelayNs: random.pick([0, 0, 5e8]),
        behavior: random.pick(['release', 'delete'] as const),
        nodeChecks: [],
        checks: [],
        creator: '',
      };
      return send(({ sessions }) => sessions.create(request, {}));
    },
    renewSession: (id) => send(async ({ sessions }) => (await sessions.renew(id, allow, {})) !== null),
    acquireKey: (key, session) => transact({ verb: 'lock', key, value: Buffer.from(session), flags: '0', session }),
    destroySession: (id) => send(({ sessions }) => sessions.destroy(id, allow, {})),

    register: (registration) => send(({ registry }) => registry.register(registration)),
    heartbeat: (candidate, lease_id) => find(({ registry }) => registry.heartbeat({ ...candidate, lease_id })),
    resign: (candidate, leader_token) =>
      find(({ registry }) => registry.resign({ ...candidate, leader_token, stopped: true })),
    deregister: (candidate, lease_id) => find(({ registry }) => registry.deregister({ ...candidate, lease_id })),
    drain: (candidate) => find(({ registry }) => registry.setMaintenance({ ...candidate, draining: true })),

    setDraining: (instance, draining) =>
      send(({ registry }) =>
        registry.setMaintenance({ ...instance, draining }).then(
          () => true,
          (error) => (error.code === 'too_few_instances' ? false : Promise.reject(error)),
        ),
      ),
    drainingOf: (service) =>
      send(async ({ registry }) =>
        (await registry.getInstances(service, {})).value.flatMap(({ id, draining }) => (draining ? [id] : [])),
      ),
  };
}
