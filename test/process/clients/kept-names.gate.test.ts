/** The test registries of both languages keep the name of a service for the same time. TypeScript's is a real member. */

import { expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { projectDirectory, runPython } from '../../harness/python.ts';
import { send } from '../../server/api/http.ts';
import { useVirtualTime } from '../../virtual-time.ts';

useVirtualTime();

/** `add` registers a permanent instance, and `start` one that gets no heartbeat. An empty label is none. */
type Step =
  | readonly [action: 'add' | 'start' | 'label', id: string, label: Environment | '']
  | readonly [action: 'remove', id: string]
  | readonly [action: 'advance', seconds: number];

const [hour, day] = [3_600, 86_400];
const laptop: Step = ['add', 'd', 'development'];

/** Each story ends with the ids that a caller without an environment gets. */
const stories: Readonly<Record<string, readonly [steps: readonly Step[], ids: readonly string[]]>> = {
  'an unlabelled instance leaves after an hour': [
    [['add', 'u', ''], ['advance', hour + 1], ['remove', 'u'], laptop],
    [],
  ],
  'an unlabelled instance leaves within its first hour beside development': [
    [['add', 'u', ''], laptop, ['advance', hour - 60], ['remove', 'u']],
    ['d'],
  ],
  'an unlabelled instance expires early in a skipped hour': [
    [['start', 'u', ''], ['advance', hour + 1], laptop],
    ['d'],
  ],
  'a labelled instance leaves beside development': [
    [['add', 'p', 'production'], laptop, ['remove', 'p'], ['advance', hour + 1]],
    [],
  ],
  'a labelled instance expires alone': [[['start', 'p', 'production'], ['advance', 61], laptop], ['d']],
  'an old instance gets another label': [
    [
      ['add', 'u', ''],
      ['advance', hour + 1],
      ['label', 'u', 'staging'],
    ],
    ['u'],
  ],
};

/** A real member would need too long for the ticks of a week. */
const kept: readonly Step[] = [['add', 'p', 'production'], laptop, ['remove', 'p']];
const longStories: typeof stories = {
  'development has the service for a month': [[...kept, ['advance', 30 * day]], []],
  'no environment has the service for six days, twice': [
    [...kept, ['remove', 'd'], ['advance', 6 * day], laptop, ['remove', 'd'], ['advance', 6 * day], laptop],
    [],
  ],
  'no environment has the service for seven days': [[...kept, ['remove', 'd'], ['advance', 7 * day], laptop], ['d']],
};

const path = '/v1/services/billing?list=true';

const program = `
import http.client, json, sys
from chora_manifest_client.testing import TestRegistry

results = {}
for title, (steps, _) in json.loads(sys.argv[1]).items():
    with TestRegistry() as registry:
        client = registry.client(timeout=60)
        for step in steps:
            match step:
                case ["add" | "start" as action, id, label]:
                    metadata = {"environment": label} if label else {}
                    client.register("billing", "1.0.0", {"CLI": id}, metadata, instance_id=id, permanent=action == "add")
                case ["label", id, label]:
                    client.update("billing", id, metadata={"environment": label})
                case ["remove", id]:
                    client.deregister("billing", id)
                case ["advance", seconds]:
                    registry.advance(seconds)
        connection = http.client.HTTPConnection(registry.url.removeprefix("http://"))
        connection.request("GET", "${path}")
        results[title] = [steps, [each["id"] for each in json.load(connection.getresponse())]]
        connection.close()
print(json.dumps(results))
`;

test("Python's test registry gives a plain caller the instances of all stories", async () => {
  const [all, environment] = [{ ...stories, ...longStories }, { PYTHONPATH: `${projectDirectory}clients/python/src` }];
  expect(JSON.parse(await runPython(['-c', program, JSON.stringify(all)], environment))).toEqual(all);
});

test.for(Object.entries(stories))("TypeScript's test registry agrees if %s", async ([, [steps, ids]]) => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  for (const [action, value, label] of steps) {
    const [instance, metadata] = [{ name: 'billing', id: String(value) }, label ? { environment: label } : {}];
    const fields = { ...instance, version: '1.0.0', interfaces: { CLI: instance.id }, metadata };
    if (action === 'advance') await registry.advance(value * 1_000);
    else if (action === 'remove') await client.deregister(instance);
    else if (action === 'label') await client.update({ ...instance, metadata });
    else await client.register({ ...fields, permanent: action === 'add' });
  }
  expect((await send(registry.url, { path })).body).toMatchObject(ids.map((id) => ({ id })));
});
