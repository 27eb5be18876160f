import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { Cluster, clusterSecret, fastProgram, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

/** Other people's programs with a `--secure` member, its CA and a token. */

const isMissing = (program: string) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0;

let cluster: Cluster;
let rest = '';
let grpc = '';

async function run(script: string): Promise<string> {
  const env = { ...noInstallation, PATH: process.env.PATH, MANIFEST_CLUSTER_SECRET: clusterSecret };
  return (await promisify(execFile)('bash', ['-ec', script], { cwd: cluster.directory, env })).stdout;
}

const bearer = '-H "authorization: Bearer $(cat manifest.token)"';

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, manual: true, env: { MANIFEST_SECURE: 'true' } });
  cluster.startMember(0);
  rest = `localhost:${cluster.members[0]?.rest}`;
  grpc = `localhost:${cluster.members[0]?.grpc}`;
  // As probes do: without TLS and without a token.
  await waitFor(async () => (await cluster.get(0, '/readyz')).ok || undefined, { what: 'a member' });
  const cli = `'${process.execPath}' '${fastProgram()}'`;
  await run(`${cli} ca > manifest-ca.pem; ${cli} token create tools --read --url https://${rest} > manifest.token`);
});
afterAll(() => cluster.stop());

test('curl needs the CA and the token', async () => {
  const curl = `curl --silent --noproxy '*' https://${rest}/v1/whoami`;
  expect(JSON.parse(await run(`${curl} --cacert manifest-ca.pem ${bearer}`))).toMatchObject({ name: 'tools' });
  expect(JSON.parse(await run(`${curl} --cacert manifest-ca.pem`))).toMatchObject({ error: 'unauthorized' });
  // The exit code for a certificate of an unknown CA.
  await expect(run(`${curl} ${bearer}`)).rejects.toMatchObject({ code: 60 });
});

test.each(['http/1.1', 'h2'])('OpenSSL accepts the certificate for %s in its strict mode', async (protocol) => {
  const strict = '-x509_strict -purpose sslserver -CAfile manifest-ca.pem';
  const client = `openssl s_client -connect ${protocol === 'h2' ? grpc : rest} -alpn ${protocol} -verify_return_error`;
  const session = await run(`${client} ${strict} -verify_hostname localhost < /dev/null`);
  expect(session).toContain(`ALPN protocol: ${protocol}`);
  writeFileSync(join(cluster.directory, 'member.pem'), session);
  expect(await run(`openssl verify ${strict} -verify_ip 127.0.0.1 member.pem`)).toBe('member.pem: OK\n');
});

const grpcurl = toolPath('grpcurl');

test.skipIf(!grpcurl)('grpcurl finds a method by reflection, and calls it (needs grpcurl)', async () => {
  const method = `${grpc} manifest.v1.Registry/ListServices`;
  const listing = await run(`'${grpcurl}' -cacert manifest-ca.pem ${bearer} ${method}`);
  expect(JSON.parse(listing)).toHaveProperty('revision');
  await expect(run(`'${grpcurl}' -cacert manifest-ca.pem ${method}`)).rejects.toThrow('Unauthenticated');
});

test.skipIf(isMissing('prometheus') && process.env.CI !== 'true')(
  'Prometheus scrapes and discovers with the documented settings (needs prometheus)',
  async () => {
    const page = readFileSync(join(projectDirectory, 'docs/monitoring.md'), 'utf8').replaceAll('localhost:8500', rest);
    const blocks = [...page.matchAll(/```yaml\n([^`]*)```/g)].map(([, text = '']) => parse(text));
    // The one block that is a list has an alerting rule.
    const [members, scraping, services, discovery] = blocks.filter((block) => !Array.isArray(block));
    discovery.http_sd_configs[0].refresh_interval = '1s';
    const scrape_configs = [
      { ...members.scrape_configs[0], ...scraping, scrape_interval: '1s', static_configs: [{ targets: [rest] }] },
      { ...services.scrape_configs[0], ...discovery },
    ];
    writeFileSync(join(cluster.directory, 'prometheus.yml'), stringify({ scrape_configs }));
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=tsdb', `--web.listen-address=${address}`];
    const prometheus = spawn('prometheus', flags, { cwd: cluster.directory, stdio: 'ignore' });
    const exited = once(prometheus, 'exit');
    onTestFinished(async () => {
      prometheus.kill('SIGKILL');
      await exited;
    });

    const look = async (): Promise<true> => {
      const { body } = await call(`http://${address}`, 'GET', '/api/v1/targets?state=active');
      const targets: { labels: { job: string } }[] = body.data.activeTargets;
      const byJob = Object.fromEntries(targets.map((target) => [target.labels.job, target]));
      expect(byJob).toMatchObject({ manifest: { health: 'up' }, services: { labels: { service: 'manifest' } } });
      return true;
    };
    await waitFor(look, { everyMs: 250, what: 'both targets' });
  },
);
