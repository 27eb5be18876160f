/** Runs the command against the real state machine, because only that knows whether a run has taken over a drain. */

import { beforeEach, expect, it, vi } from 'vitest';
import { tooFewInstances } from '../../../src/shared/model/drains/refusal.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { agentService } from '../../../src/shared/replicated/nodes/nodes.ts';
import { instanceOf } from '../../../src/state/registry/catalog/packed-registration.ts';
import { newRecord } from '../../../src/state/registry/catalog/views.ts';
import { instancesOfService } from '../../../src/state/registry/drains/drains.ts';
import { DrainDriver, ofRun } from '../../state/registry/drains/drain-driver.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

const name = 'web';
let machine: DrainDriver;
let registry: ScriptedRegistry;

const recordsOf = (service: string) =>
  instancesOfService(machine.state.catalog, service).map(instanceOf).map(newRecord);

async function write(command: Command) {
  const { result } = machine.apply(command);
  if (result.type === 'refused' && result.code === 'too_few_instances') throw tooFewInstances(result.details);
  return result;
}

beforeEach(() => {
  machine = new DrainDriver();
  registry = new ScriptedRegistry();
  const services = [{ name }, { name: agentService }];
  Object.assign(registry.client, {
    getInstances: async (service: string) => recordsOf(service),
    list: async () => [agentService, name].flatMap(recordsOf).filter(({ metadata }) => metadata.manifest_node),
    setMaintenance: (update: object) => write({ type: 'set-maintenance', ...update } as Command),
    setNodeMaintenance: (update: { node: string; draining: boolean }) =>
      write({ type: 'set-node-maintenance', services, ...update }),
  });
});

/** Lets the restarts get their turns, and then removes instances while clients notice the drains. */
async function loseAfterTurn(...ids: string[]): Promise<void> {
  await registry.time.pass(1_000);
  for (const id of ids) machine.deregister(name, id);
  await registry.time.pass(10_000);
}

it('two runs that have taken over do not wait for each other if room for one remains', async () => {
  const ids = ['web-1', 'web-2'];
  machine.start('web-4', 4);
  for (const id of ids) machine.set(id, ofRun(`silent-${id}`));
  machine.pass(30_000);
  const runs = ids.map((id, at) => {
    vi.spyOn(registry.time, 'random').mockReturnValue((at + 1) / 7);
    return registry.start({ name, id, waitMs: 600_000 });
  });
  await loseAfterTurn('web-4');
  expect(runs.map(({ commands }) => commands).sort()).toEqual([0, 1]);
});

it('a reboot that has taken over asks again before its command, and then needs a new boot', async () => {
  const node = machine.host('first', 'node');
  machine.host('first');
  machine.setNode(ofRun('silent'));
  machine.pass(30_000);
  machine.expire(node.leaseId, 'unhealthy');
  machine.host('second', 'node');
  const { id } = machine.host('second').registration;
  const run = registry.start({ node: 'h1', waitMs: 600_000 });
  await loseAfterTurn('web-1', 'web-2');
  expect([run.lines[0], run.commands, run.end]).toEqual([expect.stringContaining('h1 is draining'), 0, null]);
  machine.start('web-1', 1);
  await registry.time.pass(65_000);
  expect([run.commands, machine.drains(id)]).toEqual([1, true]);
  expect(machine.web(id).maintenance?.nodeRun).not.toHaveProperty('hasBooted');
});

it.each([
  ['waits for', ['web-1', 'web-2'], 0, false],
  ['can spare', ['web-1'], 1, true],
])('a reboot %s an instance that registers after the turn', async (_title, lost, commands, drains) => {
  machine.host('boot', 'node');
  const run = registry.start({ node: 'h1', waitMs: 600_000 });
  await registry.time.pass(1_000);
  const { id } = machine.host('boot').registration;
  await loseAfterTurn(...lost);
  expect([run.commands, run.end, machine.drains(id)]).toEqual([commands, null, drains]);
});

it('a run that is stopped before its command leaves neither a living run nor a free turn', async () => {
  machine.set('web-1', ofRun('silent'));
  machine.deregister(name, 'web-1');
  machine.pass(30_000);
  const run = registry.start({ name, id: 'web-1' });
  await registry.time.pass(1_000);
  run.stop();
  await registry.time.pass(0);
  expect(run).toMatchObject({ commands: 0, end: { exitCode: 143 } });
  machine.start('web-1', 1);
  machine.deregister(name, 'web-2');
  expect(machine.set('web-1', ofRun('next'))).toMatch(/^web needs 2 instances/);
});

it.each([
  ['leaves between the read and the write of a reboot', true],
  ['first registers after the turn of a reboot', false],
])('both needed processes keep running if one %s, and has its own restart', async (_title, wasListed) => {
  for (const id of ['web-1', 'web-2']) machine.deregister(name, id);
  machine.host('boot', 'node');
  if (wasListed) {
    const { id } = machine.host('boot').registration;
    const { setNodeMaintenance } = registry.client;
    vi.spyOn(registry.client, 'setNodeMaintenance').mockImplementationOnce((update) => {
      machine.deregister(name, id);
      return setNodeMaintenance(update);
    });
  }
  const reboot = registry.start({ node: 'h1', waitMs: 600_000 });
  await registry.time.pass(1_000);
  const { id } = machine.host('boot').registration;
  vi.spyOn(registry.time, 'random').mockReturnValue(1 / 7);
  const restart = registry.start({ name, id, waitMs: 600_000 });
  await registry.time.pass(20_000);
  expect([reboot.commands, restart.commands, machine.drains(id)]).toEqual([0, 0, false]);
  machine.start('web-1', 1);
  await registry.time.pass(65_000);
  expect([reboot.commands, restart.commands]).toEqual([1, 1]);
});

it.each([
  ['old', []],
  ['old', ['old']],
  ['new', []],
])('a process with two probed ids is not stopped while one is in use: restart %s, drained %j', async (id, drained) => {
  const ids = ['old', 'new'];
  const other = id === 'old' ? 'new' : 'old';
  for (const each of ids) machine.startProbed(each, 7);
  for (const each of drained) machine.set(each, { draining: true });
  const refused = registry.start({ name, id });
  await registry.time.pass(10_000);
  expect(refused).toMatchObject({
    commands: 0,
    end: { exitCode: 9, hint: expect.stringContaining('deregister web/old') },
  });
  expect(ids.filter((each) => machine.drains(each))).toEqual(drained);
  expect(machine.web(id).maintenance?.run).toBeUndefined();
  machine.set(other, { draining: true });
  const run = registry.start({ name, id });
  await registry.time.pass(6_000);
  expect([run.commands, ids.filter((each) => !machine.drains(each))]).toEqual([1, []]);
});

it('a restart that has joined a reboot yields with it, if only two processes remain', async () => {
  machine.host('boot', 'node');
  const { id } = machine.host('boot').registration;
  const reboot = registry.start({ node: 'h1', waitMs: 600_000 });
  await registry.time.pass(1_000);
  vi.spyOn(registry.time, 'random').mockReturnValue(1 / 7);
  const restart = registry.start({ name, id, waitMs: 600_000 });
  await loseAfterTurn('web-1', 'web-2');
  expect([reboot.commands, restart.commands, machine.drains(id)]).toEqual([0, 0, false]);
});

it('a restart that joins a living reboot does not count on an instance that a silent run has drained', () => {
  machine.set('web-1', ofRun('silent'));
  machine.deregister(name, 'web-2');
  machine.pass(30_000);
  machine.host('boot', 'node');
  machine.setNode(ofRun('reboot'));
  expect(machine.set(machine.host('boot').registration.id, ofRun('restart'))).toContain('only web-3 would remain');
});
