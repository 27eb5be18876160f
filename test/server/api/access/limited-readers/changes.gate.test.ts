/** What a client gets when its token is changed or replaced. */

import { expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../../../../src/client/index.ts';
import { ask, succeed } from '../nodes/hosts.ts';
import { placed, useLimitedReader, webRights } from './fixture.ts';

const cluster = useLimitedReader();

const update = (name: string, rights: object) =>
  succeed(cluster.apis.url, 'operator', ['PATCH', `/tokens/${name}`, rights]);

test('a watch starts over only if it resumes from before the creation of its limited token', async () => {
  const { registry, secured, url } = cluster.apis;
  const before = registry.position().revision;
  await registry.register(placed('shared-db', 'a', 'staging'));
  const [limited, unlimited] = [await secured.create('new', webRights), await secured.create('new-unlimited')];
  const startsOver = async (authToken: string, from: number) => {
    const client = new ManifestClient(url, { authToken });
    onTestFinished(() => client.close());
    return (await client.watch({ from }).next()).value?.type === 'compacted';
  };
  expect(await startsOver(unlimited, before)).toBe(false);
  expect(await startsOver(limited, registry.position().revision)).toBe(false);
  expect(await startsOver(limited, 0)).toBe(false);
  expect(await startsOver(limited, before)).toBe(true);
});

test('an open blocking query of Consul gets the result for the new rights, and none after a deletion', async () => {
  const { registry, secured, url } = cluster.apis;
  const token = await secured.create('template', { read_services: ['billing'] });
  await registry.register({ ...placed('shop', 'a', 'staging'), interfaces: { REST: 'http://10.0.0.1:80' } });
  const listing = vi.spyOn(registry.compat, 'listing');
  const blockDuring = async (change: () => Promise<unknown>) => {
    const index = Number((await ask(url, token, ['GET', '/catalog/services'])).headers['x-consul-index']);
    listing.mockClear();
    const blocking = ask(url, token, ['GET', `/catalog/services?index=${index}&wait=5m`]);
    await expect.poll(() => listing.mock.calls.length).toBeGreaterThan(0);
    await change();
    const response = await blocking;
    return { ...response, isNewer: Number(response.headers['x-consul-index']) > index };
  };
  const changed = await blockDuring(() => update('template', { read_services: ['shop'] }));
  expect(changed).toMatchObject({ status: 200, isNewer: true });
  expect(Object.keys(Object(changed.body))).toEqual(['shop']);
  const deleted = await blockDuring(() => succeed(url, 'operator', ['DELETE', '/tokens/template']));
  expect(deleted.status).toBe(403);
});

test.each([
  ['url', '/services'],
  ['gateway', '/services'],
  ['gateway', '/sd/prometheus'],
] as const)('the %s confirms no copy of %s from before a change of what a token sees', async (base, path) => {
  const { apis } = cluster;
  const name = `cached-${base}${path.replaceAll('/', '-')}`;
  const token = await apis.secured.create(name, { read_services: ['billing'] });
  const revalidate = async (secret: string, change?: () => Promise<unknown>) => {
    const { etag } = (await ask(apis[base], secret, ['GET', path])).headers;
    await change?.();
    return (await ask(apis[base], secret, ['GET', path], { 'if-none-match': etag })).status;
  };
  expect(await revalidate('all-services')).toBe(304);
  expect(await revalidate(token)).toBe(304);
  expect(await revalidate(token, () => update(name, { read_services: ['none'] }))).toBe(200);

  const unlimited = await apis.secured.create(`${name}-qa`, { write: ['web'], environments: ['staging-qa'] });
  expect(await revalidate(unlimited)).toBe(304);
  expect(await revalidate(unlimited, () => update(`${name}-qa`, { environments: ['staging-eu'] }))).toBe(200);
});
