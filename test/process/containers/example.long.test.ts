import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { projectDirectory } from '../../harness/docker-commands.ts';
import { toolPath } from '../../harness/tools.ts';
import { canRun, EngineHost } from './engine-host.ts';
import { inDns, soon, untilAnswering } from './registry.ts';

const read = (path: string) => readFileSync(join(projectDirectory, path), 'utf8');

/** The host reaches no registry. So this builds only the Dockerfile's last stage, from the files of this clone. */
async function buildImage(engine: EngineHost): Promise<void> {
  const script = join(projectDirectory, 'scripts/stand-in-base-image.sh');
  await engine.run(`PATH=${dirname(process.execPath)}:/usr/bin:/bin`, script, 'base');
  const lastStage = read('Dockerfile').replace(/.*^FROM \S+/ms, 'FROM base');
  engine.host.write('Dockerfile', lastStage.replaceAll(/--from=\w+ \/app\//g, ''));
  const packages = Object.entries<{ dev?: boolean }>(JSON.parse(read('package-lock.json')).packages)
    .filter(([path, { dev }]) => path !== '' && !dev && existsSync(join(projectDirectory, path)))
    .map(([path]) => path);
  const files = [...packages, 'dist', 'package.json', 'LICENSE', 'proto', 'docs', 'bin'];
  const build = 'tar -c --hard-dereference Dockerfile -C "$@" | docker build -t chora-manifest -';
  await engine.run('sh', '-c', build, 'sh', projectDirectory, ...files);
}

test.skipIf(!canRun('docker'))('the Compose example works as the manual shows', { timeout: 600_000 }, async () => {
  const engine = await EngineHost.open('docker');
  await buildImage(engine);
  copyFileSync(join(projectDirectory, 'examples/compose/compose.yaml'), join(engine.host.directory, 'compose.yaml'));
  engine.host.write('.env', `ENGINE_SOCKET=${engine.socket}\n`);
  await engine.compose('up', '--wait');
  const services = ['billing', 'db', 'shop'];
  await expect.poll(() => inDns(engine, services), soon).toEqual(await untilAnswering(engine, services));

  const session = /```console\n(.*?)```/s.exec(read('docs/container-labels.md'))?.[1] ?? '';
  const commands = [...session.matchAll(/^\$ docker compose (.*)\n([^$]*)/gm)];
  expect(commands).not.toEqual([]);
  const timeless = (text: string) => text.replaceAll(/(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d/g, 'TIME');
  for (const [, command, shown = ''] of commands) {
    // `why` has an exit code other than 0 for a service that is down.
    const run = () => engine.run('sh', '-c', `"$0" ${command} </dev/null 2>&1 || true`, toolPath('docker-compose'));
    await expect.poll(() => run().then(timeless), soon).toContain(timeless(shown));
  }
  await expect.poll(() => inDns(engine, services), soon).toEqual(await untilAnswering(engine, ['billing', 'shop']));
});
