/** Generated: each selector goes through each interface, for services whose instances cover the combinations of labels. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { call } from '../../../harness/rest.ts';
import { startMember } from '../dns/dns-member.ts';
import { type Asked, interfacesAt, numbersIn, openWays, type Way } from './ways.ts';

interface Planned {
  readonly number: number;
  readonly service: string;
  readonly environment: Environment | undefined;
  readonly tags: readonly string[];
  readonly version: number;
  readonly isCopy: boolean;
  readonly candidate: boolean;
}

const environments = [undefined, 'staging', 'production'] as const;
const tagLists = [[], ['eu', 'leader'], ['production', 'eu'], ['staging', 'production', 'leader']];

/** `elect` has candidates in both environments. `moved` has them only in staging, and has production only in the peer region. */
const planned: Planned[] = ['elect', 'moved']
  .flatMap((service) =>
    [false, true].flatMap((isCopy) =>
      environments.flatMap((environment, row) =>
        tagLists.map((tags, column) => {
          const candidate =
            !isCopy && column % 2 === 0 && (environment === 'staging' || (service === 'elect' && !!environment));
          return { service, environment, tags, version: 1 + ((row + column) % 2), isCopy, candidate };
        }),
      ),
    ),
  )
  .filter(
    ({ service, isCopy, environment, tags }) =>
      service === 'elect' || isCopy || environment === 'staging' || (!environment && !tags.includes('production')),
  )
  .map((each, at) => ({ ...each, number: at + 1 }));

const selectors: Asked[] = ['elect', 'moved'].flatMap((service) =>
  environments.flatMap((environment) =>
    [{}, { tag: 'eu' }, { version: 2 }, { tag: 'eu', version: 1 }].flatMap((more): Asked[] => [
      ...(['local', 'us', 'nearest'] as const).map((region) => ({ service, environment, region, ...more })),
      { service, environment, region: 'local', leader: true, ...more },
    ]),
  ),
);

describe.each([undefined, 'production'])('with the default environment %s', (defaultEnvironment) => {
  let running: Awaited<ReturnType<typeof startMember>>;
  let ways: Awaited<ReturnType<typeof openWays>>;
  let leaders: number[] = [];

  beforeAll(async () => {
    running = await startMember(
      undefined,
      undefined,
      defaultEnvironment ? { 'default-environment': defaultEnvironment } : {},
    );
    const bodyOf = ({ service, number, version, environment, tags }: Planned) => ({
      name: service,
      id: `at-${number}`,
      version: `${version}.0.0`,
      interfaces: interfacesAt(number),
      metadata: { tags, ...(environment && { environment }) },
    });
    const { registry, sources } = running.member;
    for (const each of planned)
      if (!each.isCopy)
        await registry.register({
          ...bodyOf(each),
          candidate: each.candidate,
          ttl: { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 },
        });
    const { lease_id } = await sources.open({
      name: 'us',
      kind: 'manifest',
      holder_id: '0123456789abcdef',
      remote: true,
    });
    const put = planned.filter(({ isCopy }) => isCopy).map((each) => ({ ...bodyOf(each), id: `us-at-${each.number}` }));
    expect((await sources.change({ name: 'us', lease_id, put, in_sync: true })).refused).toEqual([]);
    ways = await openWays(running.member, running.url);
    leaders = numbersIn(await ways.get('services?leader=true'));
    expect(leaders).toHaveLength(3);
  });

  afterAll(async () => {
    await ways.close();
    await running.stop();
  });

  /** The rules of docs/environments.md. */
  function expected(asked: Asked, way: Way & { through: string }): number[] {
    const hasDefault = ['dns', 'xds', 'consul'].includes(way.through) && (!asked.environment || way.choosesItself);
    const isSelected = ({ service, environment, tags, version, number }: Planned) => {
      if (hasDefault && defaultEnvironment && environment && environment !== defaultEnvironment) return false;
      // Production claims both services, `moved` through its healthy instances without an environment.
      if (!way.isInventory && !asked.environment && environment === 'staging') return false;
      const standsIn = !way.isNative && !environment && tags.includes(asked.environment ?? '');
      const isPlainTag = !way.isNative && service === 'moved' && environment !== 'staging' && tags.includes('leader');
      return (
        service === asked.service &&
        (!asked.environment || environment === asked.environment || standsIn) &&
        (!asked.tag || tags.includes(asked.tag)) &&
        (!asked.version || version === asked.version) &&
        (!asked.leader || leaders.includes(number) || isPlainTag)
      );
    };
    const [local = [], copies = []] = [false, true].map((isCopy) =>
      planned.filter((each) => each.isCopy === isCopy && isSelected(each)).map(({ number }) => number),
    );
    return asked.region === 'us' || (asked.region === 'nearest' && local.length === 0) ? copies : local;
  }

  test('each interface returns the same instances for a selector', async () => {
    const used = new Set<string>();
    // The default changes nothing about versions and tags, so the second run skips them.
    for (const asked of selectors.filter(({ tag, version }) => !defaultEnvironment || !(tag || version))) {
      await Promise.all(
        ways.all.map(async (way) => {
          const response = way.ask(asked);
          if (!response) return;
          const [found, wanted] = [numbersIn(await response), expected(asked, way)];
          const title = `${way.title}: ${JSON.stringify(asked)}`;
          if (found.length > 0) used.add(way.title);
          if (way.returnsOne && wanted.length > 0)
            expect(
              wanted.map((number) => [number]),
              title,
            ).toContainEqual(found);
          else expect(found, title).toEqual(wanted);
        }),
      );
    }
    expect(used.size).toBe(ways.all.length);
  });

  test('the name of an instance takes an environment, and exists for resolvers that ask label by label', async () => {
    const { number } = planned.find(({ environment }) => environment === 'staging') as Planned;
    const name = `at-${number}.elect.instance.manifest`;
    expect(await ways.dns.find(name)).toEqual(defaultEnvironment ? 'NOERROR' : [`10.0.0.${number}`]);
    expect(await ways.dns.find(`staging.${name}`)).toEqual([`10.0.0.${number}`]);
    expect(await ways.dns.find(`production.${name}`)).toBe('NXDOMAIN');
  });

  test('an agent returns its tags as registered, and a prepared query finds a service whose name begins with a label', async () => {
    const service = {
      Name: 'staging.api',
      Address: '10.0.0.200',
      Port: 1,
      Tags: ['Production', 'a'],
      Meta: { environment: 'staging' },
    };
    await running.putToConsul('service/register', service);
    expect((await ways.get('agent/service/staging.api')).Tags).toEqual(['Production', 'a']);
    expect((await ways.get('catalog/services'))['staging.api']).toEqual(['a', 'staging']);
    expect(await ways.get('query/staging.api/execute')).toMatchObject({
      Service: 'staging.api',
      Nodes: [{ Service: { Tags: ['a', 'staging'] } }],
    });
  });

  test("a blocking query of Consul's API returns when the leader changes", async () => {
    const path = '/v1/health/service/elect?tag=leader&tag=production';
    const before = await fetch(running.url + path);
    const [former] = numbersIn(await before.json());
    const next = call(running.url, 'GET', `${path}&index=${before.headers.get('x-consul-index')}`);
    await running.member.registry.deregister({ name: 'elect', id: `at-${former}` });
    expect(numbersIn((await next).body)).not.toContain(former);
  });
});
