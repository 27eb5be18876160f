import { expect, test } from 'vitest';
import type { Explanation } from '../../../src/shared/model/causes/explanation.ts';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages } from '../../harness/python.ts';
import { canMakeHosts, type Daemon, Network } from '../host-agent/network.ts';
import { manifest } from '../host-agent/registries.ts';
import { keepLooking, until } from '../host-agent/site.ts';
import { isMissing } from '../programs/program.ts';
import { Stage } from './stage.ts';

const skip = isMissing(canMakeHosts ? httpLibraries : [''], `Run the test as root. ${howToInstallPackages}`);

const ports = { healthy: 9000, hung: 9001, sick: 9002, closed: 9003, rolling: 9010 };

const servesTwice = ({ verdict }: Explanation): boolean => verdict?.serving === 2;
const isUp = ({ verdict }: Explanation): boolean => verdict?.state === 'up';
const names = ({ summary }: Explanation, ...words: string[]): boolean => words.every((word) => summary.includes(word));

/** After an outage has ended, `why` still names its callers in a statement about the past. */
const stillBlames = ({ statements = [] }: Explanation, caller: string): boolean =>
  statements.some(({ kind, text }) => kind !== 'history' && text.includes(caller));

const successes = ({ output }: Daemon, service: string): number => output.split(`${service} 200`).length - 1;

test('every member reports four incidents that only callers see, and no healthy restart', { skip }, async () => {
  const network = await Network.open();
  const members = await Promise.all(['m1', 'm2', 'm3'].map((name) => network.addHost(name)));
  const apps = await network.addHost('apps');
  const walled = await network.addHost('walled');
  for (const member of members) manifest.startServer(member, members);
  const stage = new Stage(members, apps);

  stage.listen(ports.healthy);
  const sick = stage.listen(ports.sick);
  for (const name of ['hung', 'sick', 'misplaced', 'stock', 'prices', 'orders', 'taxes'])
    await stage.register(name, `${name}-2`, ports.healthy);
  await stage.register('sick', 'sick-1', ports.sick);
  const hung = stage.wrap('hung', 'hung-1', ports.hung);
  const startRolling = (at: number) => stage.wrap('rolling', `rolling-${at}`, ports.rolling + at);
  const rolling = [0, 1].map(startRolling);
  for (const service of ['hung', 'rolling']) await stage.untilAll(service, servesTwice);

  const called = ['hung', 'sick', 'misplaced', 'rolling'];
  const callers = [stage.call(apps, 'TypeScript', 'shop', called), stage.call(apps, 'Python', 'portal', called)];
  const kiosk = stage.call(walled, 'TypeScript', 'kiosk', ['stock', 'prices']);
  const checkout = stage.call(walled, 'Python', 'checkout', ['orders', 'taxes']);
  const moreCalls = async (caller: Daemon, service: string) => {
    const wanted = successes(caller, service) + 10;
    await until(`calls to ${service}`, () => successes(caller, service) >= wanted);
  };
  const load = () => Promise.all(callers.map((caller) => moreCalls(caller, 'rolling')));
  await Promise.all([load(), moreCalls(kiosk, 'stock'), moreCalls(checkout, 'orders')]);

  const within = async (limit: number, service: string, holds: (why: Explanation) => boolean) => {
    const seconds = await stage.untilAll(service, holds);
    console.log(`After ${seconds} s: ${(await stage.why(service))[0]?.summary}`);
    expect.soft(seconds, service).toBeLessThanOrEqual(limit);
  };
  const atInstance = async (service: string, begin: () => Promise<void>, repair = begin) => {
    await begin();
    const isNamed = (why: Explanation) => names(why, `${service}-1`, 'shop', 'portal');
    await within(30, service, (why) => why.verdict?.state === 'failing_calls' && servesTwice(why) && isNamed(why));
    await repair();
    await within(60, service, isUp);
  };
  const firewall = async () => {
    const pairs = Object.entries({ stock: 'kiosk', orders: 'checkout' });
    await network.separate([walled], [apps]);
    await Promise.all(
      pairs.map(([service, caller]) => within(30, service, (why) => isUp(why) && names(why, caller, walled.address))),
    );
    await network.join([walled], [apps]);
    await Promise.all(
      pairs.map(([service, caller]) => within(60, service, (why) => isUp(why) && !stillBlames(why, caller))),
    );
  };
  const restart = async () => {
    for (const [at, wrapper] of rolling.entries()) {
      await wrapper.stop();
      await load();
      startRolling(at);
      await stage.untilAll('rolling', servesTwice);
      await load();
    }
  };

  const looks = keepLooking(() => load().then(() => stage.why('rolling')));
  await Promise.all([
    atInstance(
      'hung',
      () => stage.signal(hung, 'STOP'),
      () => stage.signal(hung, 'CONT'),
    ),
    atInstance('sick', () => stage.signal(sick, 'USR2')),
    atInstance(
      'misplaced',
      () => stage.register('misplaced', 'misplaced-1', ports.closed),
      () => stage.register('misplaced', 'misplaced-1', ports.healthy),
    ),
    firewall(),
    restart(),
  ]);
  await looks.stop();
  expect(new Set(looks.results.flat().map(({ verdict }) => verdict?.state))).toEqual(new Set(['up']));
  for (const { output } of callers) expect(output).not.toMatch(/rolling (failed|5)/);
});
