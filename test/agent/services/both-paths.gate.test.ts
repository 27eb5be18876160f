/** Plays the same seeded outage twice: at a member that takes confirmations, and at one that needs each whole instance. */

import { expect, test } from 'vitest';
import { confirmationPath } from '../../../src/shared/model/nodes/confirmations.ts';
import { type HostedCheck, hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';
import { call } from '../../harness/rest.ts';
import { isLongRun } from '../../long-run.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { RestartingMember } from './restarting-member.ts';
import { ScriptedHost, type ServiceState, unsupported } from './scripted-host.ts';

useVirtualTime();

const node = { name: 'host-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };
const names = Array.from({ length: 16 }, (_, number) => `service-${number}`);
const statuses = ['passing', 'passing', 'passing', 'passing', 'warning', 'critical'] as const;

class Story {
  readonly random: SeededRandom;
  readonly member: RestartingMember;
  readonly host: ScriptedHost;

  constructor(seed: number, member: RestartingMember, takesConfirmations: boolean) {
    this.random = new SeededRandom(seed);
    this.member = member;
    this.host = new ScriptedHost(member, node);
    if (!takesConfirmations) this.host.intercept = ({ path }) => (path === confirmationPath ? unsupported : undefined);
  }

  get registry() {
    return this.member.current.member.registry;
  }

  some(count: number): string[] {
    return Array.from({ length: count }, () => `service-${this.random.integer(names.length)}`);
  }

  drawResult(): Pick<HostedCheck, 'status' | 'output'> {
    return { status: this.random.oneOf(statuses), output: this.random.oneOf(['', 'ok', 'ü'.repeat(200)]) };
  }

  drawService(Name: string): ServiceState {
    const check = { name: Name, notes: '', kind: 'script', of_node: false } as const;
    return {
      service: { Name, Port: 80 + this.random.integer(2), Meta: { environment: 'staging' } },
      checks: Array.from({ length: this.random.integer(4) }, (_, at) => ({
        ...check,
        ...this.drawResult(),
        id: `${Name}:${at}`,
      })),
      maintenance: this.random.oneOf([null, null, null, 'repair']),
    };
  }

  async register(): Promise<void> {
    for (const name of names) {
      const limits = this.random.oneOf([null, {}, { environments: ['staging'] }, { node: node.name }]);
      if (limits) this.host.tokens.set(name, await this.member.createToken({ name, write: [name], ...limits }));
      await this.host.set(name, this.drawService(name));
    }
  }

  /** A changed check that still passes is not sent at once, as when only its output has changed. */
  async changeServices(): Promise<void> {
    for (const name of this.some(2)) await this.host.set(name, this.drawService(name));
    for (const name of this.some(5)) {
      const before = this.host.services.get(name) as ServiceState;
      const checks = before.checks.map((check) => ({ ...check, ...this.drawResult() }));
      if (this.random.boolean()) this.host.services.set(name, { ...before, checks });
      else await this.host.set(name, { ...before, checks });
    }
  }

  async operate(): Promise<void> {
    const [drained = '', taken = '', limited = '', revoked = ''] = this.some(4);
    const idOf = async (name: string) => (await this.registry.getInstances(name, {})).value[0]?.id;
    await this.registry.setMaintenance({ name: drained, id: await idOf(drained), draining: true, force: true });
    // A program on another node takes the id of a service.
    const metadata = { environment: 'staging', manifest_owner_node: 'host-2' };
    const rival = { name: taken, id: await idOf(taken), version: '2.0.0', interfaces: { CLI: 'rival' }, metadata };
    expect((await call(this.member.current.url, 'POST', '/v1/services', rival)).status).toBeLessThan(300);
    const rights = { name: 'moved', write: [limited], environments: ['production'] };
    this.host.tokens.set(limited, await this.member.createToken(rights));
    if (this.host.tokens.has(revoked) && revoked !== limited) await this.registry.tokens.delete(revoked, 'test');
  }

  async play(isRestored: boolean): Promise<void> {
    await this.register();
    const backup = await this.member.backUp();
    await this.changeServices();
    await this.operate();
    await this.member.stop();
    await this.host.pass(this.random.oneOf([0, 10]));
    await this.changeServices();
    if (isRestored) await this.member.restore(backup);
    await this.member.start();
    await this.host.pass(60);
  }

  async records() {
    const lists = await Promise.all(names.map((name) => this.registry.getInstances(name, {})));
    return lists.flatMap(({ value }) =>
      value.map(({ name, id, interfaces, status, draining, maintenance, checks }) => ({
        ...{ name, id, interfaces, status, draining, maintenance },
        checks: checks?.map(({ id, status, output }) => ({ id, status, output })),
      })),
    );
  }
}

const seeds = Array.from({ length: isLongRun ? 60 : 4 }, (_, number) => number + 1);

test.each(seeds)('both paths give the same statuses, checks and drains (seed %i)', async (seed) => {
  const play = async (takesConfirmations: boolean) => {
    const story = new Story(seed, await RestartingMember.start(), takesConfirmations);
    await story.play(seed % 2 === 0);
    return { host: story.host, records: await story.records() };
  };
  const [whole, confirming] = [await play(false), await play(true)];
  expect(confirming.records).toEqual(whole.records);
  expect(confirming.host.sentTo(hostedPath).length).toBeLessThan(whole.host.sentTo(hostedPath).length);

  const failing = [...confirming.host.services].filter(([, { checks }]) => checks.some(isCritical));
  const upByAgent = confirming.records.filter(({ status, checks }) => status === 'up' && checks);
  expect(upByAgent.filter(({ name }) => failing.some(([key]) => key === name))).toEqual([]);
});

function isCritical({ status }: HostedCheck): boolean {
  return status === 'critical';
}
