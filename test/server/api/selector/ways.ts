/** The ways in which a program can ask for instances. Each interface of the traffic table must have at least one. */

import { onTestFinished } from 'vitest';
import type { Member } from '../../../../src/member/member.ts';
import type { TrafficInterface } from '../../../../src/shared/model/traffic.ts';
import { call } from '../../../harness/rest.ts';
import { serveDns } from '../dns/dns-member.ts';
import { connectAgent } from '../mcp/agent.ts';
import { serveXds } from '../xds/xds-client.ts';

export interface Asked {
  readonly service: string;
  readonly environment?: string | undefined;
  readonly tag?: string | undefined;
  /** A major version. */
  readonly version?: number | undefined;
  readonly leader?: true | undefined;
  readonly region: 'local' | 'us' | 'nearest';
}

export interface Way {
  /** Returns a response that contains the addresses of the instances, or `null` if this way cannot express the request. */
  ask(asked: Asked): Promise<unknown> | null;
  /** The way uses the filters of Manifest's own APIs, and not labels. */
  readonly isNative?: true;
  /** The way returns a single instance of those that qualify. */
  readonly returnsOne?: true;
  /** The caller reads the instances that a bare name finds, and chooses among them. */
  readonly choosesItself?: true;
  /** The way lists all standard environments, and not only the instances that the caller reaches. */
  readonly isInventory?: true;
}

/** The instances of these tests have the addresses `10.0.0.N`. Returns each N that a response contains. */
export function numbersIn(response: unknown): number[] {
  const found = [...JSON.stringify(response).matchAll(/\b10\.0\.0\.(\d+)/g)].map(([, number]) => Number(number));
  return [...new Set(found)].sort((one, other) => one - other);
}

const labelsOf = ({ leader, environment, tag, version }: Asked) =>
  [leader && 'leader', environment, tag, version && `v${version}`].filter((label) => typeof label === 'string');

const nameOf = (asked: Asked) => [...labelsOf(asked), asked.service].join('.');

const endingOf = ({ region }: Asked) => (region === 'nearest' ? 'query.manifest' : `service.${region}.manifest`);

function filtersOf({ environment, tag, version, leader, region }: Asked): string {
  const all = Object.entries({ environment, tag, version, leader, datacenter: region });
  return all.flatMap(([key, value]) => (value === undefined ? [] : `${key}=${value}`)).join('&');
}

/** @param url the member's REST API, which must allow reads without a token */
export async function openWays(member: Member, url: string) {
  const [dns, xds] = [await serveDns(member), await serveXds(member)];
  let agent: ReturnType<typeof connectAgent> | undefined;
  /** The connection of an agent ends with its test. */
  const askAgent = async (tool: string, input: Record<string, unknown>) => {
    if (!agent) {
      agent = connectAgent(`${url}/mcp`);
      onTestFinished(() => {
        agent = undefined;
      });
    }
    return (await agent).ask(tool, input);
  };
  const get = async (path: string) => {
    const { status, body } = await call(url, 'GET', `/v1/${path}`);
    if (status !== 200 && status !== 404) throw new Error(`${path}: ${status} ${JSON.stringify(body)}`);
    return status === 200 ? body : [];
  };
  const health = ({ service, region }: Asked, query: string) => get(`health/service/${service}?dc=${region}&${query}`);
  const byTags = (asked: Asked) =>
    labelsOf(asked)
      .map((label) => `tag=${label.toUpperCase()}`)
      .join('&');
  const filtered = (asked: Asked, conditions: readonly string[]) =>
    health(asked, `filter=${encodeURIComponent(conditions.join(' and '))}`);
  const ways: Record<TrafficInterface, Record<string, Way>> = {
    dns: {
      'a plain name': { ask: (asked) => dns.find(`${nameOf(asked)}.${endingOf(asked)}`) },
      'an interface': { ask: (asked) => dns.find(`_grpc._tcp.${nameOf(asked)}.${endingOf(asked)}`) },
      'RFC 2782': {
        ask(asked) {
          const labels = labelsOf(asked).flatMap((label) => label.split('.'));
          return dns.find(
            `_${[asked.service, ...(labels.length > 0 ? labels : ['tcp'])].join('._')}.${endingOf(asked)}`,
          );
        },
      },
    },
    xds: {
      'the first priority': {
        async ask(asked) {
          const name = asked.region === 'nearest' ? nameOf(asked) : `${nameOf(asked)}.${endingOf(asked)}`;
          const stream = xds.open().ask('assignment', [name]);
          const { resources } = await stream.next();
          stream.stream.end();
          return resources[name]?.filter(({ priority }) => priority === 0) ?? [];
        },
      },
    },
    consul: {
      'health with ?tag': { ask: (asked) => (asked.version ? null : health(asked, byTags(asked))) },
      'the catalog with ?tag': {
        isInventory: true,
        ask: (asked) =>
          asked.version ? null : get(`catalog/service/${asked.service}?dc=${asked.region}&${byTags(asked)}`),
      },
      'a filter on the shown tags': {
        choosesItself: true,
        ask: (asked) =>
          asked.version
            ? null
            : filtered(
                asked,
                labelsOf(asked).map((label) => `"${label}" in Service.Tags`),
              ),
      },
      'a filter on Meta': {
        isNative: true,
        choosesItself: true,
        ask: (asked) =>
          asked.version || asked.tag
            ? null
            : filtered(asked, [
                ...(asked.environment ? [`Service.Meta.environment == "${asked.environment}"`] : []),
                ...(asked.leader ? ['Service.Meta.leader == "true"'] : []),
              ]),
      },
      'a prepared query': {
        ask: (asked) =>
          asked.version || asked.tag || (asked.region === 'local' && !asked.leader)
            ? null
            : get(`query/${nameOf(asked)}/execute?dc=${asked.region}`),
      },
    },
    prometheus: {
      targets: {
        isNative: true,
        isInventory: true,
        ask: (asked) => get(`sd/prometheus?name=${asked.service}&${filtersOf(asked)}`),
      },
      labels: {
        isInventory: true,
        isNative: true,
        ask({ service, region, environment, tag, version, leader }) {
          if (region === 'nearest' || version) return null;
          const isKept = ({ labels }: { labels: Record<string, string> }) =>
            (!environment || labels.__meta_manifest_environment === environment) &&
            (!tag || labels.__meta_manifest_tags?.includes(`,${tag},`)) &&
            (!leader || labels.__meta_manifest_leader === 'true');
          return get(`sd/prometheus?name=${service}&datacenter=${region}`).then((targets) => targets.filter(isKept));
        },
      },
    },
    mcp: {
      wait_for: {
        isNative: true,
        returnsOne: true,
        ask: ({ service, environment, tag, version, leader, region }) =>
          tag || leader
            ? null
            : askAgent('wait_for', {
                service,
                environment,
                version: version?.toString(),
                datacenter: region,
                timeout_seconds: 0,
              }),
      },
    },
    clients: {
      'the service in REST': { isNative: true, ask: (asked) => get(`services/${asked.service}?${filtersOf(asked)}`) },
      'the filters of REST': {
        isInventory: true,
        isNative: true,
        ask: (asked) => get(`services/${asked.service}/instances?${filtersOf(asked)}`),
      },
    },
  };
  return {
    all: Object.entries(ways).flatMap(([through, each]) =>
      Object.entries(each).map(([title, way]) => ({ ...way, through, title: `${through}, ${title}` })),
    ),
    dns,
    xds,
    get,
    async close() {
      await dns.close();
      await xds.close();
    },
  };
}

export const interfacesAt = (number: number) => ({ REST: `http://10.0.0.${number}:80`, gRPC: `10.0.0.${number}:90` });
