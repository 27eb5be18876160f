import { expect, onTestFinished, test } from 'vitest';
import type { InspectedContainer } from '../../../src/agent/containers/engine.ts';
import { ScriptedEngine } from '../../harness/scripted-engine.ts';
import { adminToken, startSecured } from '../../server/security/secured.ts';
import { TestHost } from '../services/test-host.ts';

test.each([
  ['Docker', { ID: 'network-id', Attributes: { container: 'app', name: 'back' } }],
  ['Podman', { ID: 'app', Attributes: { network: 'back' } }],
])("a container's address follows the network events of %s", async (_, Actor) => {
  const member = await startSecured();
  onTestFinished(() => member.stop());
  const [host, engine] = [new TestHost(member), new ScriptedEngine()];
  host.containers = { engine };
  host.config = { ...host.config, tokens: { agent: adminToken } };
  const attachAt = (IPAddress: string) => {
    const container = engine.containers.get('app') as InspectedContainer;
    engine.containers.set('app', { ...container, NetworkSettings: { Networks: { back: { IPAddress } } } });
  };
  const entries = () => host.settle().then(() => host.atMember('health/service/app'));
  engine.start('app', { 'manifest.network': 'back', 'manifest.port': '80' });
  attachAt('172.18.0.2');
  await host.start();
  expect(await entries()).toMatchObject([{ Service: { Address: '172.18.0.2' } }]);
  attachAt('172.18.0.3');
  engine.send({ Type: 'network', Action: 'connect', Actor });
  expect(await entries()).toMatchObject([{ Service: { Address: '172.18.0.3' } }]);
});
