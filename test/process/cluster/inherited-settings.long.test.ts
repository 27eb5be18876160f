import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { newToken } from '../../../src/server/api/access/secrets.ts';
import { fastProgram, freePorts, patientRequests } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { temporaryDirectory } from '../../server/security/secured.ts';

test('DNS and other settings survive a join on the same machine, a restore and a recovery', async () => {
  const directory = temporaryDirectory();
  const place = { cwd: directory.path, env: patientRequests };
  // The token of a client in the operator's shell must not become the shared token of a member.
  writeFileSync(join(directory.path, 'own.token'), newToken());
  const ofClient = { ...place, env: { ...patientRequests, MANIFEST_AUTH_TOKEN_FILE: 'own.token' } };
  const children: ChildProcess[] = [];
  const stopAll = async (): Promise<void> => {
    for (const child of children.splice(0)) if (child.kill('SIGKILL')) await once(child, 'exit');
  };
  onTestFinished(() => stopAll().then(directory.remove));
  const start = (command: string, where = place): void => {
    children.push(spawn(process.execPath, [fastProgram(), ...command.split(' ')], { ...where, stdio: 'ignore' }));
  };
  const run = (command: string, where = place) =>
    promisify(execFile)(process.execPath, [fastProgram(), ...command.split(' ')], where);
  const until = (what: string, look: () => Promise<unknown>) =>
    waitFor(look, { timeoutMs: 60_000, everyMs: 200, what });
  const optionsIn = (name: string) => JSON.parse(readFileSync(join(directory.path, name, 'options.json'), 'utf8'));
  const servesDns = (port: () => number) =>
    until('DNS', () => {
      const resolver = new Resolver({ timeout: 1_000, tries: 1 });
      resolver.setServers([`127.0.0.1:${port()}`]);
      return resolver.resolve4('manifest.service.manifest');
    });
  const [dns = 0, ...ports] = await freePorts(7);
  const portFlags = (i: number): string =>
    ['rest', 'grpc', 'peer'].map((kind, j) => `--${kind}-port ${ports[3 * i + j]}`).join(' ');
  const settings = { 'dns-port': dns, 'allowed-hosts': 'registry.test', datacenter: 'eu' };

  // The first invitation creates the cluster secret, which later backups have to recognise.
  start(`serve ${portFlags(0)} --dns-port ${dns} --allowed-hosts registry.test --datacenter eu --data-dir first`);
  await servesDns(() => dns);
  const url = `--url http://127.0.0.1:${ports[0]}`;
  const invitation = (await run(`member invite ${url}`)).stdout.split(' ').slice(1, 4).join(' ');
  start(`${invitation} ${portFlags(1)} --data-dir second`, ofClient);
  await servesDns(() => optionsIn('second')['dns-port']);
  expect(optionsIn('second')).toMatchObject({ ...settings, 'dns-port': expect.toSatisfy((port) => port !== dns) });
  expect(optionsIn('second')).not.toHaveProperty('auth-token-file');
  const listed = async (): Promise<string[]> =>
    JSON.parse((await run(`list manifest ${url} -o json`)).stdout).map(({ id }: { id: string }) => id);
  await until('both members', async () => (await listed()).length === 2 || undefined);
  const secret = '--cluster-secret-file first/cluster-secret';
  await run(`snapshot save backup ${url} ${secret}`);
  await stopAll();

  writeFileSync(join(directory.path, 'wrong'), 'w'.repeat(32));
  for (const [command, name] of [
    ['recover --from first', 'recovered'],
    ['snapshot restore backup', 'restored'],
  ] as const) {
    const restore = `${command} --data-dir ${name}`;
    expect((await run(`${restore} --cluster-secret-file wrong`, ofClient)).stderr).toMatch(
      /warning: this is not the cluster secret.*MANIFEST_AUTH_TOKEN_FILE is ignored/s,
    );
    expect(optionsIn(name)).not.toHaveProperty('auth-token-file');
    expect((await run(`${restore} ${secret}`)).stderr).not.toMatch(/warning:|note:/);
    expect(optionsIn(name)).toMatchObject({
      ...settings,
      'dns-port': expect.toSatisfy((port) => Number(port) === dns),
    });
  }
  start('serve --config restored/options.json');
  await servesDns(() => dns);
  await until(
    'the old member to leave the list',
    async () => (await listed()).join() === 'manifest-node-1' || undefined,
  );
  const history = (await run(`history manifest ${url}`)).stdout;
  expect(history).toMatch(/deregistered.*manifest-node-2/);
  expect(history).not.toContain('expired');
});
