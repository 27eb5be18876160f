import { describe, expect, test } from 'vitest';
import { recordingOf } from '../../agent/containers/recording.ts';
import { toolPath } from '../../harness/tools.ts';
import { timeoutMs } from '../programs/program.ts';
import { canRun, EngineHost } from './engine-host.ts';
import { Recorder } from './recorder.ts';
import { inDns, manifest, soon, startAgent, startMember, untilAnswering, why } from './registry.ts';
import { project, serverOf, steps, upAgain } from './steps.ts';

for (const name of ['docker', 'podman'] as const) {
  describe.skipIf(!canRun(name))(`an agent that follows ${name}`, { timeout: timeoutMs }, () => {
    test('has exactly the containers that respond in DNS, and knows why the others have ended', async () => {
      const engine = await EngineHost.open(name);
      engine.host.write('compose.yaml', project);
      await startMember(engine);
      const agent = startAgent(engine);
      const check = async (message: string, running: readonly string[], reason: RegExp) => {
        const answering = await untilAnswering(engine, running);
        await expect.poll(() => inDns(engine, ['db', 'web']), { ...soon, message }).toEqual(answering);
        await expect.poll(() => why(engine, 'db'), { ...soon, message }).toMatch(reason);
        return answering;
      };

      const recorder = process.env.TEST_RECORD ? await new Recorder(engine.socket).start() : null;
      for (const step of steps) {
        await step.act(engine);
        const answering = await check(step.title, step.running, step.why);
        await recorder?.endStep(step.title, answering);
      }
      recorder?.save(recordingOf(name));

      await agent.stop();
      await engine.docker('exec', '--detach', 'shop-db-1', 'kill', '-USR1', '1');
      await engine.compose('up', '-d', '--no-deps', '--no-recreate', '--scale', 'web=3', 'web');
      const webs = ['web', 'web', 'web'];
      startAgent(engine);
      await check('changes while the agent was stopped', webs, /exit code 7/);
      await engine.docker('start', 'shop-db-1');
      await check('start after the restart of the agent', ['db', ...webs], upAgain);

      await engine.stop();
      await engine.start();
      // Docker stops all containers, and starts only those with a restart policy again.
      if (name === 'podman') await engine.docker('stop', 'shop-db-1');
      await check('restart of the engine', webs, /^db has been flapping .* not serving\. .* stopped by SIGTERM/);
    });

    test('keeps the minimum while two drains recreate their containers', async () => {
      const engine = await EngineHost.open(name);
      const release = (version: string) => {
        const server = serverOf('web', { 'manifest.min_up': '1', 'manifest.version': version });
        engine.host.write('compose.yaml', { name: 'shop', services: { a: server, b: server } });
      };
      release('1.0.0');
      await engine.compose('up', '-d');
      await startMember(engine);
      startAgent(engine);
      const before = await untilAnswering(engine, ['web', 'web']);
      await expect.poll(() => inDns(engine, ['web']), soon).toEqual(before);

      release('2.0.0');
      let isRolling = true;
      const drains = ['a', 'b'].map((service) => {
        const drain = manifest('drain', 'web', `shop-${service}-1`, '--wait', '2m');
        return engine.run(...drain, '--', toolPath('docker-compose'), 'up', '-d', service);
      });
      const rollout = Promise.allSettled(drains).then(() => {
        isRolling = false;
      });
      const sizes = new Set<number>();
      while (isRolling) {
        const listed = await inDns(engine, ['web']);
        expect(await engine.answering()).toEqual(expect.arrayContaining(listed));
        sizes.add(listed.length);
      }
      await Promise.all([rollout, ...drains]);

      expect(Math.min(...sizes)).toBe(1);
      const after = await untilAnswering(engine, ['web', 'web']);
      expect(after.filter((line) => before.includes(line))).toEqual([]);
      await expect.poll(() => inDns(engine, ['web']), soon).toEqual(after);
    });
  });
}

// Podman runs health checks only under systemd.
test.skipIf(!canRun('docker'))(
  "Docker's health check decides about traffic, and a wrong label is named",
  { timeout: timeoutMs },
  async () => {
    const engine = await EngineHost.open('docker');
    const healthcheck = { test: 'ls /tmp/ready', interval: '1s', retries: 1 };
    const services = {
      db: { ...serverOf('db'), healthcheck },
      odd: serverOf('odd', { 'manifest.port': 'http' }),
      web: {
        ...serverOf('web'),
        labels: { SERVICE_NAME: 'web', SERVICE_CHECK_HTTP: '/', SERVICE_CHECK_INTERVAL: '1s' },
      },
    };
    const names = Object.keys(services);
    engine.host.write('compose.yaml', { name: 'shop', services });
    await engine.compose('up', '-d');
    await startMember(engine);
    startAgent(engine);
    const [db, , web] = await untilAnswering(engine, names);
    await expect.poll(() => inDns(engine, names), soon).toEqual([web]);
    await engine.docker('exec', 'shop-db-1', 'touch', '/tmp/ready');
    await expect.poll(() => inDns(engine, names), soon).toEqual([db, web]);
    await engine.docker('exec', 'shop-db-1', 'rm', '/tmp/ready');
    await expect.poll(() => inDns(engine, names), soon).toEqual([web]);
    await expect.poll(() => why(engine, 'db'), soon).toContain('/tmp/ready: No such file');

    for (const args of [['status'], ['agent', '--containers', engine.socket, '--dry-run']]) {
      const output = await engine.run('sh', '-c', '"$@" 2>&1 || true', 'sh', ...manifest(...args));
      expect(output).toMatch(/shop-odd-1.*manifest\.port/s);
    }
  },
);
