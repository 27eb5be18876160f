/**
 * Every wait that succeeds has an observation of its instance since the last cold start, and one such observation is
 * enough. The model is the list of what the test itself has sent, or has let a probe find.
 */

import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { run } from '../../cli/command-line.ts';
import { runPython } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { startMember } from './dns/dns-member.ts';
import { connectAgent } from './mcp/agent.ts';

useVirtualTime();

const kinds = ['beating', 'ttl', 'probed', 'sourced', 'permanent'] as const;

type Kind = (typeof kinds)[number];

/** Each kind of instance has a service of its own. The last service has one instance of each kind that is observed. */
const instances = [
  ...kinds.flatMap((kind) => [1, 2].map((number) => ({ name: kind, kind, id: `k8s-${kind}-${number}` }))),
  ...kinds.slice(0, -1).map((kind) => ({ name: 'mixed', kind, id: `k8s-mixed-${kind}` })),
];
const names = [...kinds, 'mixed'];

type Instance = (typeof instances)[number];

/** The id of the instance with which a wait has ended, `true` if the wait names none, or the text of its failure. */
type Outcome = { readonly id: string | true } | { readonly failure: string };

class Registry {
  /** The ids of the instances that have been observed since the last cold start. */
  readonly observed = new Set<string>();
  readonly #files = new MemoryFiles();
  #running: Awaited<ReturnType<typeof startMember>> | undefined;

  get running() {
    if (!this.#running) throw new Error('The member does not run.');
    return this.#running;
  }

  async startCold(): Promise<void> {
    await this.#running?.stop();
    this.observed.clear();
    this.#running = await startMember(
      async ({ id }) => (this.observed.has(id) ? { status: 'passing', output: '' } : null),
      this.#files,
    );
  }

  async register({ name, kind, id }: Instance): Promise<void> {
    const fields: Record<Kind, object | null> = {
      beating: { permanent: false },
      ttl: { permanent: false, checks: [{ type: 'ttl' }] },
      probed: { checks: [{ id, type: 'tcp', target: '127.0.0.1:9000', interval: 1 }] },
      sourced: null,
      permanent: {},
    };
    if (fields[kind]) await this.running.register(name, id, `${id}:80`, fields[kind]);
  }

  async observe({ name, kind, id }: Instance): Promise<void> {
    const { member, clock, url } = this.running;
    this.observed.add(id);
    if (kind === 'beating' || kind === 'ttl') await call(url, 'PUT', `/v1/services/${name}/${id}/heartbeat`);
    if (kind === 'sourced') {
      const { lease_id } = await member.sources.open({ name: 'k8s', kind: 'test', holder_id: '0123456789abcdef' });
      const put = [{ name, id, version: '1.0.0', interfaces: { REST: `http://${id}:80` } }];
      // Without `in_sync`, the other instances of the source stay presumed.
      await member.sources.change({ name: 'k8s', lease_id, put });
    }
    while ((await member.registry.getInstances(name, { instance_id: id })).value[0]?.status !== 'up')
      await clock.advance(250);
  }
}

const waitInPython = `
import json, sys
from chora_manifest_client import DependenciesNotReadyError, ManifestClient
client = ManifestClient(sys.argv[1], timeout=60)
def outcome(wait, name):
    while True:
        try:
            return {"id": wait([name])[name]["id"]}
        except DependenciesNotReadyError as error:
            if error.waiting[name] != "unchecked":
                return {"failure": str(error)}
waits = client.resolve, lambda names: client.wait_for(names, 0)
print(json.dumps([[outcome(wait, name) for name in sys.argv[2:]] for wait in waits]))
`;

/** A wait without time gives the member one second to respond, so it is repeated if a busy machine needs longer. */
async function answered(wait: () => Promise<Outcome>): Promise<Outcome> {
  for (;;) {
    const outcome = await wait();
    if (!('failure' in outcome && /no member responded|is not available/.test(outcome.failure))) return outcome;
  }
}

/** Returns for each kind of wait the outcome for each of `names`. */
async function outcomesAt(url: string): Promise<Record<string, readonly Outcome[]>> {
  using client = new ManifestClient(url, { discover: false });
  const { ask, client: agent } = await connectAgent(`${url}/mcp`);
  const each = (wait: (name: string) => Promise<Outcome>) =>
    Promise.all(names.map((name) => answered(() => wait(name))));
  const ofClient = (wait: (name: string) => Promise<Readonly<Record<string, { readonly id: string }>>>) =>
    each((name) =>
      wait(name).then(
        (found) => ({ id: found[name]?.id ?? '' }),
        (error: Error) => ({ failure: error.message }),
      ),
    );
  const [resolve, wait_for] = JSON.parse(
    await runPython(['-c', waitInPython, url, ...names], { PYTHONPATH: 'clients/python/src' }),
  );
  const outcomes = {
    "Python's resolve": resolve,
    "Python's wait_for": wait_for,
    resolve: await ofClient((name) => client.resolve([name])),
    waitFor: await ofClient((name) => client.waitFor([name], { timeoutMs: 0 })),
    "MCP's wait_for": await each(async (service) => {
      const { ready, id, hint } = await ask('wait_for', { service, timeout_seconds: 0 });
      return ready ? { id } : { failure: hint };
    }),
    'the command wait': await each(async (name) => {
      const { code, err } = await run(['wait', name, '--timeout', '0.01', '--url', url]);
      return code === 0 ? { id: true } : { failure: err };
    }),
  };
  await agent.close();
  return outcomes;
}

async function startFleet(): Promise<Registry> {
  const registry = new Registry();
  await registry.startCold();
  onTestFinished(() => registry.running.stop());
  for (const instance of instances) {
    await registry.register(instance);
    await registry.observe(instance);
  }
  const { sources } = registry.running.member;
  const { lease_id } = await sources.open({ name: 'k8s', kind: 'test', holder_id: '0123456789abcdef' });
  await sources.change({ name: 'k8s', lease_id, in_sync: true });
  return registry;
}

test.each([1, 2, 3])(
  'a wait ends exactly with the instances that were observed, in the history of seed %i',
  async (seed) => {
    let state = seed * 7_919;
    const happens = (chance: number): boolean => {
      state = (state * 48_271) % 2_147_483_647;
      return state / 2_147_483_647 < chance;
    };
    const registry = await startFleet();
    for (let round = 0; round < 4; round++) {
      if (round === 0 || happens(0.5)) await registry.startCold();
      for (const instance of instances) if (happens(0.2)) await registry.observe(instance);
      for (const [wait, outcomes] of Object.entries(await outcomesAt(registry.running.url))) {
        for (const [at, name] of names.entries()) {
          const allowed = instances
            .filter((each) => each.name === name && (each.kind === 'permanent' || registry.observed.has(each.id)))
            .map(({ id }) => ({ id }));
          const expected = allowed.length > 0 ? [...allowed, { id: true }] : [{ failure: expect.any(String) }];
          expect(expected, `${wait} for ${name} in round ${round}`).toContainEqual(outcomes[at]);
        }
      }
    }
  },
);

test('a wait that fails after a restart says when the instance will be up, while lookups return it', async () => {
  const registry = await startFleet();
  await registry.startCold();
  const { url } = registry.running;
  const dueTexts = [
    'its next heartbeat is due within 10 s.',
    'its next heartbeat is due within 10 s.',
    'its next check is due within 1 s.',
    'when the source k8s confirms it.',
  ];
  for (const [wait, outcomes] of Object.entries(await outcomesAt(url))) {
    for (const [at, due] of dueTexts.entries()) {
      const { failure } = Object(outcomes[at]);
      expect(failure, wait).toContain('is unknown since the registry restarted, and keeps its traffic.');
      expect(failure, wait).toContain(due);
    }
  }
  expect((await call(url, 'GET', '/v1/services?status=serving')).body).toHaveLength(instances.length);
});

test('a wait ends with the next heartbeat', async () => {
  const registry = await startFleet();
  await registry.startCold();
  const { url } = registry.running;
  using client = new ManifestClient(url, { discover: false });
  const { ask } = await connectAgent(`${url}/mcp`);
  const waits = Promise.all([
    client.waitFor(['beating']).then(({ beating }) => beating.id),
    ask('wait_for', { service: 'beating' }).then(({ id }) => id),
    run(['wait', 'beating', '--url', url]).then(({ code }) => code),
  ]);
  await expect(client.resolve(['beating'])).rejects.toThrow('beating (unknown)');
  await registry.observe({ name: 'beating', kind: 'beating', id: 'k8s-beating-2' });
  expect(await waits).toEqual(['k8s-beating-2', 'k8s-beating-2', 0]);
});
