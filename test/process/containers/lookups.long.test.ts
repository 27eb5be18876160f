import { expect, test } from 'vitest';
import { timeoutMs } from '../programs/program.ts';
import { canRun, EngineHost, image } from './engine-host.ts';
import { inDns, manifest, soon, startAgent, startMember } from './registry.ts';
import { serverOf } from './steps.ts';

/** The host's name server has one address for all names. */
const nameServer = `
  const socket = dgram.createSocket('udp4').on('message', (query, from) => {
    const question = query.subarray(0, query.indexOf(0, 12) + 5);
    question.write('81800001000100000000', 2, 'hex');
    socket.send([question, Buffer.from('c00c000100010000000000040a000001', 'hex')], from.port, from.address);
  }).bind(53, process.argv[1])`;

const call = 'wget -qO- http://billing.service.manifest:9000';

/** The agent starts before Podman's bridge and the project's network exist. */
async function startProject(engine: EngineHost, bridge: string) {
  engine.host.start([process.execPath, '-e', nameServer, engine.host.address]);
  await startMember(engine);
  const agent = startAgent(engine, '--serve-containers', bridge);
  await expect.poll(() => agent.output, soon).toContain('the agent is ready');
  const healthcheck = { test: ['CMD', 'true'], interval: '10s' };
  const services = {
    shop: { ...serverOf('shop'), dns: [bridge] },
    billing: { ...serverOf('billing'), ports: ['9000:8080'], ...(engine.name === 'docker' && { healthcheck }) },
    ...(engine.name === 'podman' && { bridge: { image, command: 'sleep inf', network_mode: 'bridge' } }),
  };
  engine.host.write('compose.yaml', { name: 'demo', services });
  await engine.compose('up', '-d');
  const inShop = (command: string) => engine.docker('exec', 'demo-shop-1', 'sh', '-c', command);
  await expect.poll(() => inShop(call), { ...soon, timeout: 30_000 }).toBe('billing\n');
  const pid = (await engine.docker('inspect', '-f', '{{.State.Pid}}', 'demo-shop-1')).trim();
  return { inShop, shopNetwork: ['nsenter', '--net', '--target', pid] };
}

for (const [name, bridge] of [
  ['docker', '172.17.0.1'],
  ['podman', '10.88.0.1'],
] as const) {
  test.skipIf(!canRun(name))(`a container of ${name} calls another by name`, { timeout: timeoutMs }, async () => {
    const engine = await EngineHost.open(name);
    const { inShop, shopNetwork } = await startProject(engine, bridge);
    const url = `http://${bridge}:8500`;
    expect(await inShop('nslookup -type=a www.example.test')).toContain('10.0.0.1');
    // As the manual warns, `dns` replaces the name server of Podman 4.3, which has the short names.
    if (name === 'docker') expect(await inShop('wget -qO- http://billing:8080')).toBe('billing\n');
    expect(await engine.run(`MANIFEST_URL=${url}`, ...shopNetwork, ...manifest('list'))).toContain('10.0.0.1:9000');
    expect(await engine.run(...shopNetwork, 'curl', '-sXPUT', `${url}/v1/agent/leave`)).toContain('can only read');

    const other = await engine.network.addHost('host-2');
    await other.run('ip', 'route', 'add', bridge, 'via', engine.host.address);
    await other.run('busybox', 'ping', '-c1', bridge);
    expect((await other.request('GET', `${url}/v1/services`)).status).toBe(0);
    for (const transport of ['+tcp', '+notcp']) {
      const dig = ['dig', `@${bridge}`, transport, '+short', '+time=2', '+tries=1', 'billing.service.manifest'];
      expect(await engine.run(...shopNetwork, ...dig)).toBe('10.0.0.1\n');
      await expect(other.run(...dig)).rejects.toThrow();
    }
  });
}

// Only a Docker that resets health to "starting" tests the agent's rule for that. With 20.10, this passes without it.
test.skipIf(!canRun('docker'))('a restart with live-restore costs no lookup', { timeout: timeoutMs }, async () => {
  const engine = await EngineHost.open('docker', '--live-restore');
  const { inShop, shopNetwork } = await startProject(engine, '172.17.0.1');
  // The name server inside a Compose network is a part of Docker, and stops with it. So the lookups ask the agent.
  const loop = 'while sleep 0.1; do echo "found $(dig @172.17.0.1 +short billing.service.manifest)"; done';
  const lookups = engine.host.start([...shopNetwork, 'sh', '-c', loop]);
  await engine.stop();
  await engine.start('--live-restore');
  // A new container in DNS shows that the agent follows the engine again.
  await engine.docker('run', '-d', '-p', '80', '-l', 'manifest.service=late', image, 'httpd', '-f');
  await expect.poll(() => inDns(engine, ['late']), soon).toHaveLength(1);
  await expect
    .poll(() => engine.docker('inspect', '-f', '{{.State.Health.Status}}', 'demo-billing-1'), soon)
    .toBe('healthy\n');
  expect(new Set(lookups.output.trim().split('\n'))).toEqual(new Set(['found 10.0.0.1']));
  expect(await inShop(call)).toBe('billing\n');
});
