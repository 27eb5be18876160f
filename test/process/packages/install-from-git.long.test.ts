import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { expectWholeSbom } from './bill-of-materials.ts';
import { createWorkspace, run } from './git-workspace.ts';
import { expectCallByName } from './installed-programs.ts';

// A project install and npx need the same build, and nothing else of scripts/prepare.mjs.
test('a global install from a git URL runs a member and a call by name', { timeout: 900_000 }, async () => {
  const { directory, at, copyToRepository } = createWorkspace();
  const configuration = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json', '.gitignore'];
  copyToRepository(...configuration, 'bin', 'src', 'scripts', 'proto', 'docs');
  const commit = 'git -c user.name=test -c user.email=test@example.com commit --quiet --message test';
  for (const command of ['git init --quiet', 'git add --all', commit]) await run(command, at('repository'));
  const url = `git+${pathToFileURL(at('repository'))}`;
  await run('npm install --global --prefer-offline --no-audit --no-fund --prefix', directory, at('global'), url);

  const cluster = await Cluster.start({ nodes: 1, program: at('global/bin/chora-manifest') });
  onTestFinished(() => cluster.stop());
  expect((await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'w-1'))).status).toBe(201);
  expect((await call(cluster.url(0), 'GET', '/v1/services/web/instances')).body).toMatchObject([{ id: 'w-1' }]);
  expect((await call(cluster.url(0), 'GET', '/ui/')).status).toBe(200);
  expect((await call(cluster.url(0), 'GET', '/manual/')).status).toBe(200);
  await expectCallByName(at('global/lib'), 'chora-manifest', cluster.grpcAddresses.join());
  expectWholeSbom(at('global/lib/node_modules/chora-manifest'));
});
