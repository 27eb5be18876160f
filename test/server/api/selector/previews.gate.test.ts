/** The labels of further environments in DNS, xDS and Consul's API, and the example of docs/environments.md. */

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../cli/command-line.ts';
import { serveDns, startMember } from '../dns/dns-member.ts';
import { type Asked, interfacesAt, numbersIn, openWays } from './ways.ts';

const preview = 'pr-12-on-staging';
const orBase = `${preview}.or-base`;

/** Each row has the number in the address, the service, the environment and the tags of an instance. */
const instances = [
  [1, 'web', 'staging', ['blue']],
  [2, 'web', preview, []],
  [3, 'web', 'staging-qa', [preview, 'staging']],
  [4, 'web', 'production', []],
  [5, 'db', 'staging', ['blue']],
  [6, 'db', 'staging', []],
  [7, 'db', 'production', ['blue']],
  [8, 'db', 'pr-13-on-staging', []],
  [9, 'broken', 'staging', []],
  [10, 'broken', preview, []],
  [11, 'tagged', 'production', ['staging-eu', 'runs-on-staging']],
  [12, 'tagged', 'staging', []],
  [13, 'tagged', 'staging-qa', ['staging-eu']],
] as const;

describe.each([undefined, 'production'])('with the default environment %s', (defaultEnvironment) => {
  let running: Awaited<ReturnType<typeof startMember>>;
  let ways: Awaited<ReturnType<typeof openWays>>;

  beforeAll(async () => {
    running = await startMember(
      undefined,
      undefined,
      defaultEnvironment ? { 'default-environment': defaultEnvironment } : {},
    );
    for (const [number, name, environment, tags] of instances) {
      const more = { interfaces: interfacesAt(number), metadata: { environment, tags } };
      await running.register(name, `at-${number}`, '', {
        ...more,
        candidate: name === 'db',
        permanent: undefined,
        ttl: { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 },
      });
    }
    await running.member.registry.setMaintenance({ name: 'broken', id: 'at-10', draining: true });
    ways = await openWays(running.member, running.url);
  });

  afterAll(async () => {
    await ways.close();
    await running.stop();
  });

  /** Yields the title of each way with labels, and the instances that it finds. */
  async function* found(given: Omit<Asked, 'region'>): AsyncGenerator<readonly [string, number[]]> {
    for (const way of ways.all.filter(({ isNative, choosesItself }) => !isNative && !choosesItself)) {
      const response = way.ask({ ...given, region: given.leader ? 'local' : 'nearest' });
      if (response) yield [way.title, numbersIn(await response)];
    }
  }

  test.for<[string, Omit<Asked, 'region'>, number[]]>([
    ['an unused tag with the form of a preview finds nothing', { service: 'db', environment: 'canary-on-staging' }, []],
    ['the word or-base is a tag after a standard environment', { service: 'db', environment: 'staging.or-base' }, []],
    ['the plain label of a preview finds its instances', { service: 'web', environment: preview }, [2]],
    ['the plain label of a preview does not fall back', { service: 'db', environment: preview }, []],
    ['a preview finds its own instances', { service: 'web', environment: orBase }, [2]],
    ['a preview falls back to its base', { service: 'db', environment: orBase }, [5, 6]],
    [
      'a preview without instances falls back to a separate base',
      { service: 'web', environment: 'ann-on-staging-qa.or-base' },
      [3],
    ],
    ['a tag selects within the base', { service: 'db', environment: orBase, tag: 'blue' }, [5]],
    ['a tag causes no fallback', { service: 'web', environment: orBase, tag: 'blue' }, []],
    [
      'a tag with the name of a preview does not attract its callers',
      { service: 'tagged', environment: 'runs-on-staging.or-base' },
      [12],
    ],
    ['a preview finds the leader of its base', { service: 'db', environment: orBase, leader: true }, [5]],
    ['a preview has its own leader', { service: 'db', environment: 'pr-13-on-staging.or-base', leader: true }, [8]],
    ['a separate environment does not fall back', { service: 'db', environment: 'staging-qa' }, []],
    ['staging finds no further environment', { service: 'web', environment: 'staging' }, [1]],
  ])('%s', async ([, asked, wanted]) => {
    for await (const [title, numbers] of found(asked)) expect(numbers, title).toEqual(wanted);
  });

  test.for(['staging-eu', 'runs-on-staging'])(
    '%s stays a tag, by which a prepared query does not select',
    async (tag) => {
      for await (const [title, numbers] of found({ service: 'tagged', environment: tag }))
        expect(numbers, title).toEqual(title.includes('prepared query') ? [] : [11]);
    },
  );

  test('a resolver that asks for one label after the other reaches the name with the fallback', async () => {
    expect((await ways.dns.ask('or-base.db.service.manifest')).rcode).toBe('NOERROR');
    expect((await ways.dns.ask('canary-on-staging.db.service.manifest')).rcode).toBe('NXDOMAIN');
  });

  test('a preview whose instances get no traffic does not fall back', async () => {
    for await (const [title, numbers] of found({ service: 'broken', environment: orBase }))
      expect(numbers, title).not.toContain(9);
  });

  test("Consul's API shows a further environment in both keys of Meta, and omits the tags of others", async () => {
    expect(await ways.get('health/service/web?tag=staging-qa')).toMatchObject([
      { Service: { Tags: ['staging-qa'], Meta: { environment: 'staging-qa', manifest_environment: 'staging-qa' } } },
    ]);
  });
});

test('a preview as the default environment falls back for each service', async () => {
  const running = await startMember(undefined, undefined, { 'default-environment': preview });
  const dns = await serveDns(running.member);
  onTestFinished(() => dns.close().then(running.stop));
  for (const [number, name, environment] of instances)
    await running.register(name, `at-${number}`, `10.0.0.${number}:80`, { metadata: { environment } });
  expect(numbersIn(await dns.find('web.service.manifest'))).toEqual([2]);
  expect(numbersIn(await dns.find('db.service.manifest'))).toEqual([5, 6]);
  expect(numbersIn(await dns.find('production.db.service.manifest'))).toEqual([7]);
});

test('the example of a preview in the manual prints what the manual shows', async () => {
  const running = await startMember();
  const dns = await serveDns(running.member);
  onTestFinished(() => dns.close().then(running.stop));
  const page = readFileSync(new URL('../../../../docs/environments.md', import.meta.url), 'utf8');
  const [, input = ''] = /```yaml\n(.*?)```/s.exec(page) ?? [];
  const steps = [...page.matchAll(/^\$ (.*)\n((?:[^$`].*\n)*)/gm)];
  expect(steps).toHaveLength(5);
  for (const [, line = '', shown] of steps) {
    const [program, ...words] = line.replace('npx ', '').replace('services.yaml', '-').split(' ');
    if (program === 'dig') expect(`${await dns.find(words.at(-1) ?? '')}\n`, line).toBe(shown);
    else expect(await run([...words, '--url', running.url], { input }), line).toMatchObject({ code: 0, out: shown });
  }
  expect(await dns.find(`${orBase}.billing.service.manifest`)).toEqual(['10.0.0.7']);
});
