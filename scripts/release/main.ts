import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { whyNoDebianRoot } from '../../test/harness/debian-root.ts';
import { findDockerHost } from '../../test/harness/docker-host.ts';
import { buildWheel, packNpmPackages, project } from './artifacts.ts';
import { acceptedFile, problemsOfAudit, problemsOfNode, problemsOfPublishing } from './guards.ts';
import { buildDebianPackage, buildLinuxPackages } from './linux/packages.ts';
import { owner } from './owner.ts';
import { otherNodeWarning, pinnedNode } from './pinned-node.ts';
import { sbomFile } from './sbom.ts';

const help = `Builds and checks everything that a release publishes. See docs/internals/releasing.md.

  npm run release -- --dry-run    builds and tests the npm packages, the Python wheel, the container image, and a
                                  .tar.gz and a .deb that contain this machine's Node.js
  npm run release -- --deb        builds only the .deb, which needs no Python, and runs no tests
  npm run release -- --check      fails on a high advisory, or if the Node.js of .node-version has reached its end of
                                  life; with PUBLISH=true, it also fails on a placeholder in owner.json
  npm run release                 prints the commands that start a release; it never publishes anything itself
`;

/** Where the version is written, and how. */
const versions = [
  ['package.json', /"version": "(.+)"/],
  ['clients/typescript/package.json', /"version": "(.+)"/],
  ['deploy/chora-manifest/Chart.yaml', /^version: (.+)/m],
  ['deploy/chora-manifest/Chart.yaml', /^appVersion: (.+)/m],
  ['clients/python/pyproject.toml', /^version = "(.+)"/m],
  ['clients/python/src/chora_manifest_client/_version.py', /^__version__ = "(.+)"/m],
] as const;

/** @throws Error if the files do not agree */
function commonVersion(): string {
  const found = versions.map(([file, pattern]) => [file, pattern.exec(readFileSync(join(project, file), 'utf8'))?.[1]]);
  const [[, version] = []] = found;
  if (version && found.every(([, other]) => other === version)) return version;
  throw new Error(`The versions differ:\n${found.map(([file, other]) => `  ${file}: ${other}`).join('\n')}`);
}

async function dryRun(version: string): Promise<void> {
  const directory = join(project, 'release');
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory);
  const warning = otherNodeWarning();
  if (warning) console.log(warning);
  console.log(`Building version ${version} in release/ …`);
  for (const file of [...(await packNpmPackages(directory)), await buildWheel(directory)])
    console.log(`  ${basename(file)}`);
  const linux = await buildLinuxPackages({ directory, version, compression: 'smallest' });
  for (const file of linux.files) console.log(`  ${basename(file)}`);
  const npmPackage = join(directory, `chora-manifest-${version}`);
  writeFileSync(`${npmPackage}.cdx.json`, execFileSync('tar', ['-xzOf', `${npmPackage}.tgz`, `package/${sbomFile}`]));
  execFileSync(join(import.meta.dirname, 'checksums.sh'), [directory]);
  const untestedLinux = linux.problem ?? whyNoDebianRoot();
  const docker = await findDockerHost();
  // The test of the containers builds the image, if necessary from a base image that it makes itself.
  const files = [
    'test/process/packages/package.long.test.ts',
    'test/process/packages/wheel.gate.test.ts',
    'test/process/packages/wheel.long.test.ts',
    ...(docker.kind === 'none' ? [] : ['test/process/packages/docker.long.test.ts']),
    ...(untestedLinux ? [] : ['test/process/packages/linux-packages.long.test.ts']),
  ];
  const vitest = join(project, 'node_modules/vitest/vitest.mjs');
  const child = spawn(process.execPath, [vitest, 'run', '--project', 'process', ...files], {
    cwd: project,
    env: { ...process.env, RELEASE_DIRECTORY: directory },
    stdio: 'inherit',
  });
  const [code] = await once(child, 'exit');
  if (code !== 0) throw new Error('This version is not ready: see the failed tests.');
  if (docker.kind === 'none') console.log(`The container image was not built and tested: ${docker.reason}.\n`);
  if (untestedLinux) console.log(`${untestedLinux}\n`);
}

async function buildOnlyDeb(version: string): Promise<void> {
  const warning = otherNodeWarning();
  if (warning) console.log(warning);
  console.log(`Building version ${version} in release/ …`);
  console.log(`  ${basename(await buildDebianPackage(join(project, 'release'), version))}`);
}

/** @throws Error with all reasons to refuse a release */
async function check(): Promise<void> {
  const { PUBLISH, GITHUB_REPOSITORY } = process.env;
  const problems = [
    ...problemsOfNode(pinnedNode, new Date()),
    // The workflow's conditions ignore case too.
    ...(PUBLISH?.toLowerCase() === 'true' ? problemsOfPublishing(owner, GITHUB_REPOSITORY) : []),
    ...(await problemsOfAudit(project, JSON.parse(readFileSync(join(project, acceptedFile), 'utf8')))),
  ];
  if (problems.length > 0) throw new Error(problems.join('\n'));
  console.log(`Node.js ${pinnedNode} is supported, and no high or critical advisory is open.`);
}

function publishingCommands(version: string): string {
  return `To release version ${version}, after a dry run:

  npx buf build --exclude-source-info -o test/proto/released.binpb
  git commit --allow-empty --message "Release ${version}" test/proto/released.binpb
  git tag v${version} && git push origin v${version}

The tag starts the release workflow, which builds and attests the packages. It publishes them if the repository's
variable PUBLISH is true. It does not publish the container image:

  docker build --pull --build-arg NODE_IMAGE=node:${pinnedNode}-bookworm-slim --tag REGISTRY/chora-manifest:${version} .
  docker push REGISTRY/chora-manifest:${version}`;
}

try {
  const { values } = parseArgs({
    options: {
      check: { type: 'boolean' },
      deb: { type: 'boolean' },
      'dry-run': { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) console.log(help);
  else if (values.check) await check();
  else if (values.deb) await buildOnlyDeb(commonVersion());
  else {
    const version = commonVersion();
    if (values['dry-run']) await dryRun(version);
    console.log(publishingCommands(version));
    if (!values['dry-run']) {
      console.error('\nNothing was published: run these commands yourself.');
      process.exitCode = 1;
    }
  }
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
