/** Runs the commands of docs/leaving-consul.md against a real Consul. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { run } from '../../cli/command-line.ts';
import { Cluster, fastProgram, portBlock } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { toolPath } from '../../harness/tools.ts';
import { isLongRun } from '../../long-run.ts';
import { consulProgram } from './real-consul.ts';

/** The script has ports at fixed distances. */
const basePort = await portBlock();

const withLocalPorts = (text: string) =>
  text.replaceAll(/\b9[56]\d\d\b/g, (port) => String(basePort + Number(port) - 9500));

/** Each number stands for the title of a step. */
const expectedOutput = `1.
2.
SERVICE  ID   NODE       PROBED  STATUS ONLY  RESULT
web      web  127.0.0.1  0       0            skipped
3.
node web-1 at 127.0.0.1, API on 127.0.0.1:9560, DNS on 127.0.0.1:9660
SERVICE  ID   FILE     CHECKS
web      web  web.hcl  http
Not needed: retry_join, disable_update_check, ports.serf_lan.
From Consul's data: service shop with the id shop
4.
1 25600 9580 web-1.node.dc1.consul.
1 25600 9581 web-1.node.dc1.consul.
blue
consul
5.
Success! Deleted keys with prefix: config/
Imported: config/web/colour
Graceful leave complete
green
1 1 9580 web-1.node.dc1.consul.
`;

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-leaving-consul-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

describe.skipIf(!consulProgram || !toolPath('dig'))('leaving Consul', () => {
  // In the gate, `setup/setup.gate.test.ts` and `consul-import.gate.test.ts` check the same promise.
  test.runIf(isLongRun)('the rehearsal moves a host to its host agent and back', async () => {
    const script = withLocalPorts(readFileSync(join(projectDirectory, 'examples/leaving-consul.sh'), 'utf8'))
      .replaceAll('node bin/chora-manifest.js', `node '${fastProgram()}'`)
      .replaceAll('sleep 1;', 'sleep 0.5;');
    const PATH = `${dirname(consulProgram)}${delimiter}${process.env.PATH}`;
    const env = { ...process.env, PATH, TMPDIR: temporaryDirectory() };
    const shell = spawn('bash', ['-c', `exec 2>&1\n${script}`], { cwd: projectDirectory, env, detached: true });
    let output = '';
    shell.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    // After a failure, the servers that the shell has started still run in its process group.
    onTestFinished(() => void (shell.pid && shell.exitCode !== 0 && process.kill(-shell.pid, 'SIGKILL')));
    const closed = once(shell, 'close');
    const [code] = await once(shell, 'exit');
    expect(code, output).toBe(0);
    await closed;
    expect(output.replaceAll(/^(\d\.) .*/gm, '$1')).toBe(withLocalPorts(expectedOutput));
  });

  test('`apply` finds nothing to change after `consul services register` has read the same files', async () => {
    const cluster = await Cluster.start({ nodes: 1 });
    onTestFinished(() => cluster.stop());
    const directory = temporaryDirectory();
    const http = { http: 'http://localhost:1/', header: { a: ['b'] }, interval: '1m', tls_skip_verify: true };
    const files = {
      agent: { datacenter: 'dc1', services: [{ name: 'Plain_1', weights: { passing: 5 }, meta: { a: 'b' } }] },
      camel: { Service: { Name: 'camel', Check: { ID: 'own', TTL: '1m', DeregisterCriticalServiceAfter: '1h' } } },
      checks: {
        service: {
          name: 'checked',
          id: 'checked:1',
          address: '127.0.0.1',
          port: 80,
          tags: ['a=b'],
          enable_tag_override: true,
          tagged_addresses: { wan: { address: '10.0.0.1', port: 81 } },
          check: { ttl: '1m', status: 'passing', notes: 'last' },
          checks: [http, { name: 'port', tcp: 'localhost:1', interval: '1m', timeout: '1s' }],
        },
      },
    };
    for (const [name, file] of Object.entries(files))
      writeFileSync(join(directory, `${name}.json`), JSON.stringify(file));
    await promisify(execFile)(consulProgram, ['services', 'register', `-http-addr=${cluster.url(0)}`, directory]);
    for (const flags of [['--dry-run'], []]) {
      const { out } = await run(['apply', directory, '--url', cluster.url(0), '-o', 'json', ...flags]);
      expect(JSON.parse(out)).toMatchObject(Array(3).fill({ result: 'unchanged' }));
    }
  });
});
