/**
 * The intended differences from the latest release. An entry may only be an addition, a corrected wrong result, a closed
 * security hole or the replaced sentences of a report. A difference that breaks a working program is a fault, and must not be listed.
 * Empty both lists after a release, and delete `report-differences.ts`.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Pattern } from './differences.ts';
import { reportDifferences } from './report-differences.ts';

/** The titles of the routes and RPCs that the release lacks. They get no requests. */
export const addedRoutes: readonly string[] = [
  'Consul PUT /agent/batch/consul',
  'Consul PUT /agent/batch/native',
  'Consul PUT /catalog/import',
  'REST GET /nodes',
];

const indexIn = (masked: unknown): number => Number(/\d+/.exec(String(masked)));

const bodyOf = (response: unknown): unknown => (response as { body?: unknown }).body;

export const listedDifferences: readonly Pattern[] = [
  ...reportDifferences,
  {
    path: /^body$/,
    when: ({ released, built }) => built === String(released).replace(/\.$/, ', without quotes.'),
    reason: 'The release did not say why it refused a number in quotes.',
    needsAgent: true,
  },
  {
    title: /^Consul GET \/query\/.+\/execute$/,
    path: /./,
    when: ({ responses }) =>
      isDeepStrictEqual((bodyOf(responses?.released) as { Nodes?: unknown }).Nodes, []) &&
      String(bodyOf(responses?.built)).startsWith('Query not found.'),
    reason: 'The release returned an empty result for an unknown prepared query, as if its service had no instance.',
  },
  {
    title: /^(Consul|HTTP) GET \/kv/,
    path: /./,
    when: ({ responses }) =>
      bodyOf(responses?.released) === '' &&
      /^Permission denied: .* may not read the key /.test(String(bodyOf(responses?.built))),
    reason: 'The release reported a key as missing if the token may not read it.',
  },
  {
    title: /^Consul GET \/agent\/self$/,
    path: /^body\.Member\.Port$/,
    when: ({ built }) => built === 0,
    reason:
      'The release gave a host agent another port in `agent/self` than in `agent/members`, where programs look for it.',
    needsAgent: true,
  },
  {
    title: /^(Consul|HTTP) PUT \/agent/,
    path: /^body$/,
    when: ({ released, built }) => built === String(released).replace('TCP and GRPC.', 'TCP, GRPC and H2PING.'),
    reason: 'The error about an invalid check also names the type `H2PING`.',
  },
  {
    title: /^Consul GET /,
    path: /(\.Weights|ServiceWeights)\.(Passing|Warning)$/,
    reason: "The release rounded an operator's weight up to whole hundreds, so a canary got a full share.",
  },
  {
    title:
      /^(DNS (service|SRV|query)|xDS assignment|MCP wait_for|HTTP GET \/health$)|GET (\/v1)?\/(services\/[^/]+$|health\/service\/|query\/.+\/execute)/,
    path: /./,
    when: ({ isSeparated }) => isSeparated === true,
    reason:
      "The release gave a caller without an environment the instances of staging and development beside production's.",
    needsEnvironments: true,
  },
  {
    title: /GET \/capabilities$|FindCapabilities$|^MCP find_capability$/,
    path: /^body/,
    when: ({ isSeparated }) => isSeparated === true,
    reason:
      "The release's search offered an instance of another environment, although that of the caller runs the service.",
    needsEnvironments: true,
  },
  {
    title: /^MCP registry GET /,
    path: /./,
    when: ({ isSeparated }) => isSeparated === true,
    reason: 'The release gave an editor the server of another environment, although its own claims the service.',
    needsEnvironments: true,
  },
  {
    title: /^MCP registry GET /,
    path: /^body\.error$/,
    when: ({ released, built }) => built === String(released).replace(' is up', ' that you reach is up'),
    reason: 'The error says that it speaks only of the instances that the caller reaches.',
  },
  {
    title: /^Consul GET \/(catalog|health)\/(service|checks)\//,
    path: /^headers\.x-consul-index$/,
    when: ({ released, built }) => indexIn(built) > indexIn(released),
    reason: 'The index of a service also rises when the claim of an environment begins or ends.',
    needsEnvironments: true,
  },
  {
    title: /^MCP get_service$/,
    path: /^body\.other_regions\[\]\.instances_up$/,
    when: ({ released, built }) => Number(built) < Number(released),
    reason: 'The release counted the instances of another region that the caller does not reach.',
    needsEnvironments: true,
  },
  {
    title: /^staging has stopped beside an instance without an environment$/,
    path: /^hasVerdict$/,
    when: ({ built }) => built === true,
    reason: "The release had no verdict on such an environment, because it sent its callers to production's instances.",
    needsEnvironments: true,
  },
  {
    title: /^calls with \w+: a caller without an environment$/,
    path: /^hits\.i\d$/,
    // The instance `i1` is in staging, and the other two share its calls.
    when: ({ path, built }) => built === (path === 'hits.i1' ? undefined : 6),
    reason: 'The release sent calls without an environment to staging, although production runs the service.',
    needsEnvironments: true,
  },
  {
    title: /^calls with \w+: staging lacks the service$/,
    path: /^(courses\[\]|hits\.i\d)$/,
    when: ({ built }) => built === undefined || /service_not_found|NoInstanceError/.test(String(built)),
    reason: "The release sent the calls of staging to the instances without an environment, which are production's.",
    needsEnvironments: true,
  },
  {
    title: /^staging takes an id of production$/,
    path: /^status$/,
    when: ({ released, built }) => released === 200 && built === 400,
    reason: "The release let a registration in staging replace production's instance at another address.",
    needsEnvironments: true,
  },
  {
    title: /^production takes its id back$/,
    path: /^status$/,
    when: ({ released, built }) => released === 409 && built === 200,
    reason: "The release refused production's instance, whose lease had ended, after staging had taken its id.",
    needsEnvironments: true,
  },
];
