/** The test registries of both languages show the same states at the same times. */

import { expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import type { RegistrationBody } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { projectDirectory, runPython } from '../../harness/python.ts';
import { useVirtualTime } from '../../virtual-time.ts';

useVirtualTime();

/** An action, its seconds, and the states that follow: of an instance without checks, and of one with a `ttl` check. */
type Step = readonly [action: 'advance' | 'outage' | 'restart' | 'heartbeat', seconds: number, states: string];

const both = (state: string): string => `${state}, ${state}`;

const stories: Readonly<Record<string, readonly Step[]>> = {
  'a silence': [
    ['advance', 29, both('up')],
    ['advance', 1, both('unhealthy')],
    ['advance', 29, both('unhealthy')],
    ['advance', 1, ''],
  ],
  'a silence after a restart': [
    ['advance', 20, both('up')],
    ['restart', 0, both('unknown up')],
    ['advance', 29, both('unknown up')],
    ['advance', 1, 'unknown unhealthy, unhealthy'],
    ['advance', 28, 'unknown unhealthy, unhealthy'],
    ['advance', 2, ''],
  ],
  'a heartbeat after two restarts': [
    ['restart', 0, both('unknown up')],
    ['restart', 0, both('unknown up')],
    ['heartbeat', 0, both('up')],
  ],
  'a restart after a failure': [
    ['advance', 40, both('unhealthy')],
    ['restart', 0, both('unknown unhealthy')],
    ['advance', 30, 'unknown unhealthy, unhealthy'],
    ['advance', 30, ''],
  ],
  'a short outage': [
    ['advance', 20, both('up')],
    ['outage', 59, both('up')],
    ['advance', 9, both('up')],
    ['advance', 1, both('unhealthy')],
  ],
  'a long outage': [
    ['outage', 61, both('unknown up')],
    ['heartbeat', 0, both('up')],
  ],
};

const instance = { name: 'billing', version: '1.0.0', interfaces: { CLI: 'billing' } };
const instances = [
  { ...instance, id: 'a' },
  { ...instance, id: 'b', checks: [{ type: 'ttl' }] },
] satisfies RegistrationBody[];

/** The clock stands still, so that a busy machine adds no time. */
const program = `
import json, sys
from chora_manifest_client import clock
from chora_manifest_client.testing import TestRegistry

clock.now = lambda: 1_800_000_000.0
instances, stories = json.loads(sys.argv[1])
for steps in stories.values():
    with TestRegistry() as registry:
        client = registry.client(timeout=60)
        for each in instances:
            client.register(instance_id=each["id"], **{name: value for name, value in each.items() if name != "id"})
        for step in steps:
            match step:
                case ["advance", seconds, _]:
                    registry.advance(seconds)
                case ["outage", seconds, _]:
                    with registry.outage():
                        registry.advance(seconds)
                case ["restart", _, _]:
                    registry.restart()
                case ["heartbeat", _, _]:
                    for each in instances:
                        client.heartbeat(each["name"], each["id"])
            step[2] = ", ".join(f"{each['status']} {each.get('presumed', '')}".strip() for each in client.list_services())
print(json.dumps(stories))
`;

test("Python's test registry shows the states of all stories", async () => {
  const environment = { PYTHONPATH: `${projectDirectory}clients/python/src` };
  const output = await runPython(['-c', program, JSON.stringify([instances, stories])], environment);
  expect(JSON.parse(output)).toEqual(stories);
});

test.each(Object.entries(stories))("TypeScript's test registry shows the states of %s", async (_title, steps) => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  for (const each of instances) await client.register(each);
  const actions = {
    advance: registry.advance,
    outage: (durationMs: number) => registry.outage(() => registry.advance(durationMs)),
    restart: registry.restart,
    heartbeat: () => Promise.all(instances.map(({ name, id }) => client.heartbeat({ name, id }))),
  };
  const seen: Step[] = [];
  for (const [action, seconds] of steps) {
    await actions[action](seconds * 1_000);
    const states = (await client.list()).map(({ status, presumed = '' }) => `${status} ${presumed}`.trim());
    seen.push([action, seconds, states.join(', ')]);
  }
  expect(seen).toEqual(steps);
});
