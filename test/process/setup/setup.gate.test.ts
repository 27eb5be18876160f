/** Each test builds on those before it. They need root, because they give files to another user. */

import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import { createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { blocksIn, sectionOf } from '../recipes/pages.ts';
import { asNobody, canRunAsNobody, Machine, type Result } from './machine.ts';

const network = `127.${randomInt(1, 255)}.${randomInt(255)}.`;
const config = 'etc/manifest/manifest.json';
const secret = 'var/lib/manifest/cluster-secret';
const machines: Machine[] = [];
afterAll(() => Promise.all(machines.map((machine) => machine.close())));

function newMachine(options?: { hasSystemd: boolean }): Machine {
  const machine = new Machine(options);
  machines.push(machine);
  return machine;
}

async function succeeds(machine: Machine, command: string): Promise<Result> {
  const result = await machine.run(command);
  expect(result.code, result.err).toBe(0);
  expect(result.err).not.toMatch(/m[jn]t_/);
  return result;
}

async function fails(machine: Machine, command: string, problem: string): Promise<string> {
  const { code, out, err } = await machine.run(command);
  expect(err).toContain(problem);
  expect(out + err).not.toMatch(/m[jn]t_|\n +at /);
  expect(code).not.toBe(0);
  return err;
}

/** Puts a foreign file in the way, and checks that the command fails and leaves the file alone. */
async function failsWith(machine: Machine, command: string, file: string, problem: string, text = 'x'): Promise<void> {
  machine.write(file, text);
  await fails(machine, command, problem);
  expect([machine.read(file), machine.access(file)]).toEqual([text, 'root 644']);
  machine.remove(file);
}

const until = (what: string, look: () => Promise<boolean>) =>
  waitFor(async () => (await look()) || undefined, { everyMs: 300, what });

function addService(machine: Machine, host: number): void {
  const settings = { node_name: `db-${host}`, client_addr: `${network}${host}`, advertise_addr: `10.0.0.${host}` };
  machine.write('etc/consul.d/pg.json', JSON.stringify({ ...settings, service: { name: 'pg', port: 5432 } }));
}

/** Serves Consul's API on a host while `work` runs. A number among the responses is a status. */
async function withRunningConsul(
  host: string,
  work: (responses: Record<string, unknown>) => Promise<void>,
): Promise<void> {
  const responses: Record<string, unknown> = { '/v1/agent/self': { Config: { NodeName: 'db-7' } } };
  const server = http.createServer(({ url = '' }, response) => {
    const body = responses[url] ?? {};
    response.writeHead(typeof body === 'number' ? body : 200).end(JSON.stringify(body));
  });
  await once(server.listen(8500, host), 'listening');
  await work(responses).finally(() => server.close().closeAllConnections());
}

const servesPg = (host: number) =>
  until(`pg on db-${host}`, async () => {
    const { body } = await call(`http://${network}${host}:8500`, 'GET', '/v1/catalog/service/pg?consistent');
    return JSON.stringify(body).includes(`"db-${host}"`);
  });

describe.runIf(canRunAsNobody)('setup (needs root, and a checkout that every user can read)', () => {
  const [shown = ''] = blocksIn(sectionOf('linux.md', '2. Set up three members'), 'sh');
  const found = shown.trim().replace('10.0.0.', network);
  let first: Machine;
  let second: Machine;
  let joins: string[] = [];
  const admin = async (command: string) =>
    (await succeeds(second, `chora-manifest ${command} --config ${config}`)).out.trim();
  beforeAll(() => {
    [first, second] = [newMachine(), newMachine()];
  });

  test('founds a secured cluster after a failure at each step', async () => {
    await fails(first, `${asNobody} ${found}`, 'with sudo');
    await failsWith(first, found, config, 'did not write it');
    await failsWith(first, found, 'var/lib/manifest/data', 'has data');
    const other = createServer().listen(8503, `${network}1`);
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    await fails(first, found, 'port 8503 is in use');
    other.close();
    await failsWith(first, found, 'var/backups', 'ENOTDIR');
    const firstSecret = first.read(secret);
    for (const verb of ['enable', 'start']) {
      first.write(`run/fail-${verb}-manifest`);
      await fails(first, found, 'journalctl -u manifest');
    }
    joins = (await succeeds(first, `MANIFEST_REST_PORT=1 ${found} --datacenter eu`)).out.trim().split('\n');

    expect([joins.length, first.read(secret), first.has('run/manifest.enabled')]).toEqual([2, firstSecret, true]);
    expect([secret, config].map((file) => first.access(file))).toEqual(['service 600', 'root 640']);
    for (const name of ['lib', 'backups']) expect(first.access(`var/${name}/manifest`)).toBe('service 700');
    await fails(first, `${found} --datacenter us`, 'another value of --datacenter');
  });

  test('adds a member after failures that follow the use of its invitation', async () => {
    const join = `${joins[0]} --host ${network}2`;
    await failsWith(second, join, 'var/lib/manifest/data', 'has data');
    await failsWith(second, `${join} --backup-dir file/backups`, 'file', 'ENOTDIR');
    expect(second.read(secret)).toBe(first.read(secret));
    second.write('run/fail-restart-manifest');
    await fails(second, `${join} --backup-dir backups`, 'journalctl');
    expect((await succeeds(second, join)).err).toContain('node-2 has joined the cluster. There are 2 voters.');

    const pid = second.read('run/manifest.active');
    expect((await succeeds(second, join)).err).not.toContain('warning');
    expect(second.read('run/manifest.active')).toBe(pid);
    expect(JSON.parse(second.read(config))).toMatchObject({
      secure: true,
      datacenter: 'eu',
    });
    expect(['etc/manifest', secret, 'backups'].map((path) => second.access(path))).toEqual([
      'root 755',
      'service 600',
      'service 700',
    ]);
    await fails(second, found, 'each member needs its own address');
  });

  test('renews the missing invitation, and prints a working command for a user without root and systemd', async () => {
    const third = newMachine({ hasSystemd: false });
    third.write('invitation', (await succeeds(first, found)).out);
    await fails(third, `${asNobody} ${joins[1]} --host ${network}3`, 'does not accept the invitation');
    const join = `${asNobody} chora-manifest setup --invitation-file invitation --host ${network}3`;
    const { out: startCommand } = await succeeds(third, join);
    expect(startCommand).toContain('env MALLOC_ARENA_MAX=2 ');
    third.start(`${asNobody} ${startCommand}`);
    await until('three voters', async () => JSON.parse(await admin('status -o json')).failures_tolerated === 1);
    expect((await succeeds(first, found)).out).toBe('');
  });

  test('can be repeated after an editor has replaced the configuration', async () => {
    await succeeds(first, `sed -i 's|^{|{ "log-level": "info",|' ${config}; ${found}`);
  });

  test("gives the member's user nothing that a stored path or its own link names", async () => {
    const [join, before] = [`${joins[0]} --host ${network}2`, second.read(config)];
    onTestFinished(() => second.write(config, before));
    await succeeds(second, `mkdir -p private/empty; touch private/file; ln private/file var/lib/manifest/hard`);
    await succeeds(second, `${asNobody} ln -s ../private backups/link`);
    for (const [path, flag] of [
      ['private/empty', ''],
      ['backups/link/empty', '--backup-dir backups/link/empty'],
    ]) {
      second.write(config, JSON.stringify({ ...JSON.parse(before), 'backup-dir': `${second.root}/${path}` }));
      await fails(second, `${join} ${flag}`, 'cannot write to');
    }
    expect(['empty', 'file'].map((name) => second.access(`private/${name}`))).toEqual(['root 700', 'root 600']);
  });

  test("root's commands read no secret that the member's user has chosen but cannot read", async () => {
    const machine = newMachine();
    machine.write('only-root', first.read(secret), 0o640);
    machine.write(config, JSON.stringify({ 'data-dir': `${machine.root}/data` }));
    await fails(
      machine,
      `${asNobody} sh -c 'mkdir data; ln -s ../only-root data/cluster-secret'; chora-manifest ca`,
      'EACCES',
    );
    machine.write(config, JSON.stringify({ 'cluster-secret-file': `${machine.root}/only-root` }));
    await fails(machine, `chown nobody ${config}; chora-manifest ca`, 'EACCES');
    await succeeds(machine, `chora-manifest ca --config ${config} --cluster-secret-file only-root`);
  });

  test('replaces a founder that has lost its disk, and founds no second cluster', async () => {
    await succeeds(first, 'systemctl stop manifest');
    const [copySecrets = ''] = blocksIn(sectionOf('members.md', 'Rejoin automatically'), 'sh');
    await succeeds(first, copySecrets.replace(/systemctl.*/, '').replaceAll(/\/(?=etc|var)/g, `${first.root}/`));
    await succeeds(first, 'find var/lib/manifest -mindepth 1 -delete');
    await fails(first, 'timeout 20 sh run/manifest.sh', 'its data is missing');
    await fails(first, found, 'member replace');
    const printed = await waitFor(() => admin('member replace node-1'), { what: 'a new leader' });
    first.write('invitation', printed);
    const { err } = await succeeds(first, `chora-manifest setup --invitation-file invitation --host ${network}1`);
    expect(err).toMatch(/node-4 has joined the cluster. There are 3 voters.\nnode-1 has left/);
    expect(first.read('run/journal')).not.toContain(first.read(secret).trim());
  });

  test("replaces Consul on a member's machine, and keeps Consul running through each failure", async () => {
    const enrol = await admin('nodes invite db-7 --write shop');
    const consul = () => ['active', 'enabled'].filter((state) => first.has(`run/consul.${state}`));
    await succeeds(first, 'systemctl enable consul; systemctl start consul');
    addService(first, 7);
    await failsWith(first, enrol, 'etc/manifest-agent/token', 'did not write');
    await failsWith(first, enrol, 'etc/default/chora-manifest-agent', 'remove MANIFEST_URL', 'MANIFEST_URL=x');
    first.write('etc/consul.d/only-root.json', '{}', 0o600);
    await fails(first, enrol, 'only-root.json');
    first.remove('etc/consul.d/only-root.json');
    await fails(first, enrol.replace(':8500', ':8509'), ':8509');
    // The only use of the invitation is spent, and the response cannot be stored.
    await failsWith(first, enrol, 'etc/manifest-agent/ca.pem/file', 'EISDIR');
    first.remove('etc/manifest-agent/ca.pem');
    const refusal = await fails(first, enrol, 'may not write pg');
    expect(consul()).toEqual(['active', 'enabled']);
    await admin(`${/token update .*/.exec(refusal)}`);
    await withRunningConsul(`${network}7`, async (responses) => {
      responses['/v1/session/node/db-7'] = [{ ID: '1', Name: 'patroni' }];
      await fails(first, enrol, 'has sessions there (1): "patroni"');
      responses['/v1/session/node/db-7'] = 403;
      await fails(first, enrol, 'set CONSUL_HTTP_TOKEN');
      responses['/v1/session/node/db-7'] = [];
      responses['/v1/agent/services'] = { pg: {}, shop: {} };
      responses['/v1/agent/checks'] = { '_service_maintenance:pg': {} };
      await fails(first, enrol, '(2): "service shop", "maintenance of pg"');
      expect(consul()).toEqual(['active', 'enabled']);
      responses['/v1/agent/services'] = { pg: {} };
      responses['/v1/agent/checks'] = {};
      first.write('run/fail-start-chora-manifest-agent');
      await fails(first, enrol, 'Consul was started again');
    });
    first.write('run/fail-start-chora-manifest-agent');
    await fails(first, enrol, 'Consul was started again');
    expect([consul(), first.has('run/chora-manifest-agent.enabled')]).toEqual([['active', 'enabled'], false]);

    const { err } = await succeeds(first, enrol);
    expect([consul(), first.has('run/chora-manifest-agent.enabled')]).toEqual([[], true]);
    await servesPg(7);
    const access = ['token', 'ca.pem', 'agent.env'].map((name) => first.access(`etc/manifest-agent/${name}`));
    expect(access).toEqual(['service 600', 'root 644', 'root 644']);
    expect(err + first.read('run/journal')).not.toContain(first.read('etc/manifest-agent/token').trim());
  });

  test('enrols a host again after its token was deleted, and prints a working command without systemd', async () => {
    const host = newMachine({ hasSystemd: false });
    const [invite = ''] = blocksIn(sectionOf('host-agent.md', 'Set up a host'), 'sh');
    const enrol = await admin(invite.trim().replace('chora-manifest ', ''));
    addService(host, 8);
    await succeeds(host, enrol);
    const token = host.read('etc/manifest-agent/token').trim();
    await admin(`token delete ${JSON.parse(await admin(`whoami -o json --token ${token}`)).name}`);
    host.start((await succeeds(host, enrol)).out);
    await servesPg(8);
    expect(host.read('etc/manifest-agent/token')).not.toContain(token);
  });

  describe('on a further host', () => {
    let enrol: string;
    beforeAll(async () => {
      enrol = await admin("nodes invite 'db-*' --write pg --uses 9");
    });
    const newHost = (number: number): Machine => {
      const host = newMachine({ hasSystemd: false });
      addService(host, number);
      return host;
    };

    test("applies the variables of consul.env only as the agent's user", async () => {
      const host = newHost(10);
      for (const name of ['env', 'setpriv', 'setsid', 'sh'])
        host.write(`own/${name}`, `#!/bin/sh\n: >${host.root}/ran`, 0o755);
      host.write('etc/consul.d/consul.env', `PATH=${host.root}/own\nMANIFEST_AGENT_NODE=db-env\nTEXT="it's a text"`);
      const { out, err } = await host.run(enrol);
      expect(host.has('ran')).toBe(false);
      expect(out, err).toMatch(/^setpriv .*MANIFEST_AGENT_NODE=db-env/);
    });

    test("takes the host's environment only from the unit's files, and refuses a mistyped one", async () => {
      const [host, file] = [newHost(19), 'etc/default/chora-manifest-agent'];
      const inStaging = `MANIFEST_ENVIRONMENT=staging ${enrol}`;
      await fails(host, inStaging, 'the host would be in production');
      host.write(file, 'MANIFEST_ENVIRONMENT=stagign\n');
      await fails(host, enrol, 'You may mean "staging"');
      host.write(file, 'MANIFEST_ENVIRONMENT=staging\n');
      expect((await succeeds(host, inStaging)).out).toContain('MANIFEST_ENVIRONMENT=staging');
    });

    test('refuses the token of another name, and renames the host once the old node is removed', async () => {
      const host = newHost(11);
      await succeeds(host, enrol);
      addService(host, 12);
      const refusal = await fails(host, enrol, 'is named db-12, but has the token of the node db-11');
      await admin(`${/nodes remove .*/.exec(refusal)}`);
      host.start((await succeeds(host, enrol)).out);
      await servesPg(12);
    });

    test('uses the given address if all stored members are gone, but only with the stored CA', async () => {
      const host = newHost(13);
      const [file, ca] = ['etc/manifest-agent/agent.env', 'etc/manifest-agent/ca.pem'];
      await succeeds(host, enrol);
      host.write(file, host.read(file).replaceAll(':8500', ':8509'));
      const ownCa = host.read(ca);
      await succeeds(
        host,
        `MANIFEST_CLUSTER_SECRET=the-secret-of-quite-another-cluster-in-a-test chora-manifest ca >${ca}`,
      );
      await fails(host, enrol, 'cannot check its token');
      host.write(ca, ownCa);
      expect(await succeeds(host, enrol)).toMatchObject({
        out: expect.stringContaining(':8500'),
        err: expect.stringContaining('already enrolled'),
      });
    });
  });

  test('names each member that is open, whatever the options of this command are', async () => {
    const [founder, joiner] = [newMachine(), newMachine()];
    founder.write('etc/default/manifest', 'MANIFEST_SECURE=false');
    const open = `anybody can change the registry without a token through node-1.`;
    const { out, err } = await succeeds(founder, `chora-manifest setup --host ${network}20 --tls off`);
    expect.soft(err).toContain(open);
    expect((await succeeds(joiner, `${out.split('\n')[0]} --host ${network}21 --secure`)).err).toContain(open);
  });

  test('corrects a lone founder, and moves both a founder and a joined member', async () => {
    const [founder, joiner] = [newMachine(), newMachine()];
    const at = (host: number) => `chora-manifest setup --host ${network}${host}`;
    await succeeds(founder, at(30));
    const { out, err } = await succeeds(founder, at(31));
    expect(err).toContain(`https://${network}31:8500/ui/`);
    await succeeds(joiner, `${out.split('\n')[0]} --host ${network}32`);
    await succeeds(founder, at(33));
    await succeeds(joiner, at(34));
    // A write needs both voters. Without --config, the command would prefer another test's cluster at the default address.
    await succeeds(founder, `${/chora-manifest token create .*/.exec(err)} --config ${config}`);
  });

  // In the gate, the third member and the hosts above run without systemd.
  test.runIf(isLongRun)(
    'founds a cluster without systemd, and prints the invitations once the member runs',
    async () => {
      const machine = newMachine({ hasSystemd: false });
      const command = `chora-manifest setup --host ${network}9`;
      machine.start((await succeeds(machine, `${command} --members 5`)).out);
      await until('four invitations', async () => (await machine.run(command)).out.match(/ mjt_/g)?.length === 4);
    },
  );
});
