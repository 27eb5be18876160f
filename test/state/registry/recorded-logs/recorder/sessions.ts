import type { SessionRequest } from '../../../../../src/shared/replicated/keys/sessions.ts';
import { sessionRequest } from '../../locks/lock-commands.ts';
import type { Recorder } from './recorder.ts';

const day = { creator: 'celery', node: 'worker', behavior: 'delete', ttlText: '24h', lifeMs: 2 * 86_400_000 } as const;
const minute = { ...day, ttlText: '60s', lifeMs: 120_000 } as const;

/** Two programs keep results under long and short sessions, until both quotas are full. Elections take place in between. */
export function playSessions(recorder: Recorder): void {
  const lockKey = (id: string, changes: Partial<SessionRequest>, keys: number): void => {
    recorder.send({ type: 'create-session', session: sessionRequest(id, changes), maxBytes: 100_000 });
    const lock = { verb: 'lock', key: id, value: Buffer.from(id), flags: '0', session: id } as const;
    recorder.send({ type: 'transact-keys', operations: [lock], quota: { keys, bytes: 100_000 } });
  };
  for (const [name, kind] of Object.entries({ day, minute })) {
    for (let count = 1; count <= 130; count++) {
      lockKey(`${name}-${count}`, kind, name === 'day' ? 50 : 120);
      if (count % 20 !== 0) continue;
      lockKey(`patroni-${name}-${count}`, {}, count % 40 === 0 ? 50 : 200);
      lockKey(`vault-${name}-${count}`, { creator: 'vault', ttlText: '', lifeMs: null }, 200);
      recorder.send({ type: 'destroy-session', id: `${name}-${count - 10}` });
      recorder.restartFromSnapshot();
    }
  }
  // These sessions are large, so that few of them fill both reserves.
  for (let count = 1; count <= 40; count++) lockKey(`large-${count}`, { ...minute, name: 'x'.repeat(100_000) }, 120);
  lockKey('patroni-last', {}, 200);
}
