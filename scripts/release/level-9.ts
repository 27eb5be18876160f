import { callAsAdmin } from '../../test/harness/released-level-9.ts';

/**
 * Causes the commands for keys, sessions, claims and leaders. Each kind leaves something behind, with leases of an hour.
 * @param name is a service with the candidates `plain`, `updated` and `drained`
 */
export async function writeKeysAndLocks(url: string, name: string): Promise<void> {
  const send = (method: 'GET' | 'PUT' | 'POST' | 'DELETE', path: string, body?: unknown) =>
    callAsAdmin(url, method, path, body);

  await send('PUT', `kv/${name}/${encodeURIComponent('Größe')}?flags=3304740253564472344`, { size: '✓' });
  await send('PUT', `kv/${name}/deleted?cas=0`, 'deleted');
  await send('PUT', 'txn', [
    { KV: { Verb: 'set', Key: `${name}/bytes`, Value: Buffer.from([0, 10, 255]).toString('base64') } },
    { KV: { Verb: 'delete', Key: `${name}/deleted` } },
  ]);

  const sessions = {
    held: { TTL: '1h' },
    endless: { Checks: [] },
    // Its end leaves a lock delay behind.
    destroyed: { TTL: '1h', Behavior: 'delete', LockDelay: '60s' },
  };
  for (const [Name, fields] of Object.entries(sessions)) {
    const { ID } = await send('PUT', 'session/create', { Name, ...fields });
    await send('PUT', `kv/${name}/${Name}?acquire=${ID}`, Name);
    await send('PUT', `session/${Name === 'destroyed' ? 'destroy' : 'renew'}/${ID}`);
  }

  const claimPath = (lock: string, owner: string) => `locks/${lock}/claims/${`${lock}-${owner}`.padEnd(16, '_')}`;
  for (const owner of ['released', 'holder', 'waiter'])
    await send('PUT', claimPath(name, owner), { owner, ttl: 3_600 });
  await send('DELETE', claimPath(name, 'released'));
  await send('PUT', `${claimPath(name, 'holder')}/heartbeat`);
  const environment = 'staging';
  await send('PUT', claimPath(`${name}-revoked`, 'holder'), { environment, ttl: 3_600 });
  await send('POST', `locks/${name}-revoked/revoke`, { environment });

  const [{ id, leader_token }] = await send('GET', `services/${name}/instances?leader=true`);
  await send('POST', `services/${name}/${id}/resign`, { leader_token, stopped: true });
}

/**
 * Causes the commands for sources. One source keeps its holder, one is closed, one is deleted, and one holds the copy
 * of another region.
 * @param name begins the names of the sources and of their service
 */
export async function writeSources(url: string, name: string): Promise<void> {
  const service = `${name}-synced`;
  const times = { takeover_after: 600, unknown_after: 3_600, remove_after: 86_400 };
  for (const fate of ['held', 'closed', 'deleted', 'remote']) {
    const source = `${name}-${fate}`;
    const kind = fate === 'remote' ? { kind: 'manifest', remote: true, distance: 80 } : { kind: 'kubernetes' };
    const request = { ...kind, origin: 'Größe ✓', holder: 'sync-1', holder_id: source.padEnd(24, '0') };
    const { lease_id } = await callAsAdmin(url, 'PUT', `sources/${source}`, { ...request, ...times });
    const change = async (fields: object) => {
      const { refused } = await callAsAdmin(url, 'POST', `sources/${source}/changes`, { lease_id, ...fields });
      if (refused.length > 0) throw new Error(`The source ${source} refused ${JSON.stringify(refused)}.`);
    };
    const keyOf = (id: string) => ({ name: service, id: `${source}-${id}` });
    const instance = (id: string) => ({ ...keyOf(id), version: '1.0.0', interfaces: { REST: 'http://10.1.0.1:8080' } });
    await change({
      put: [
        { ...instance('plain'), metadata: { tags: ['a'] } },
        { ...instance('unhealthy'), status: 'unhealthy' },
        { ...instance('terminating'), draining: true, weight: 7 },
        { ...instance('in-maintenance'), draining: true, maintenance: true },
        { ...instance('warning'), warning: true },
        instance('removed'),
      ],
    });
    if (fate === 'remote') await change({ put: [instance('doubted')] });
    const ofRegion = { doubt: [keyOf('doubted')], position: 2 ** 40 + 1, omitted: { count: 3, example: 'Größe ✓' } };
    const close = fate === 'closed' || fate === 'deleted';
    await change({ remove: [keyOf('removed')], in_sync: true, close, ...(fate === 'remote' && ofRegion) });
    if (fate === 'deleted') await callAsAdmin(url, 'DELETE', `sources/${source}`);
  }
}
