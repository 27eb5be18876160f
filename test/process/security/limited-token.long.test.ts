/** Traefik and Prometheus, unchanged, with a token that reads only some services. `xds/envoy.long.test.ts` has Envoy. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, freePorts } from '../../harness/cluster.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call, registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { startProgram } from '../programs/program.ts';

const [traefik, prometheus] = [toolPath('traefik'), toolPath('prometheus')];

const services = ['web', 'shared-mail', 'shared-cache', 'payroll'];

test.skipIf(!traefik || !prometheus)(
  'Traefik and Prometheus see only the instances that their token may read',
  async () => {
    const cluster = await Cluster.start({
      nodes: 1,
      env: { MANIFEST_ANONYMOUS: 'none' },
      authToken: adminTokenOf(clusterSecret),
    });
    onTestFinished(() => cluster.stop());
    const url = cluster.url(0);
    const idsByAddress = new Map<string, string>();
    const add = async (name: string, environment: string) => {
      const [id, [port]] = [`${name}-${environment}`, await freePorts(1)];
      const server = createServer((_, response) => response.end(id));
      onTestFinished(() => server.close().closeAllConnections());
      await once(server.listen(port, '127.0.0.1'), 'listening');
      idsByAddress.set(`127.0.0.1:${port}`, id);
      const own = { interfaces: { REST: `http://127.0.0.1:${port}` }, metadata: { environment }, permanent: true };
      await callAsAdmin(url, 'POST', 'services', registration(name, id, own));
    };
    const rights = { name: 'edge', read_services: ['web', 'shared-*'], environments: ['staging-qa'] };
    const { token } = await waitFor(() => callAsAdmin(url, 'POST', 'tokens', rights), {
      timeoutMs: 60_000,
      what: 'a token',
    });
    for (const name of ['web', 'shared-mail', 'payroll'])
      for (const each of ['production', 'staging', 'staging-qa']) await add(name, each);

    const [traefikPort, prometheusPort] = await freePorts(2);
    const [server, options] = [new URL(url).host, { cwd: cluster.directory, env: {} }];
    startProgram(
      traefik,
      [
        '--global.checknewversion=false',
        '--global.sendanonymoususage=false',
        `--entrypoints.web.address=127.0.0.1:${traefikPort}`,
        '--providers.providersthrottleduration=100ms',
        `--providers.consulcatalog.endpoint.address=${server}`,
        `--providers.consulcatalog.endpoint.token=${token}`,
        '--providers.consulcatalog.defaultrule=Path(`/{{ .Name }}`)',
        '--providers.consulcatalog.watch=true',
      ],
      options,
    );
    const ofHttp = {
      url: `${url}/v1/sd/prometheus`,
      authorization: { type: 'Bearer', credentials: token },
      refresh_interval: '1s',
    };
    const scrape_configs = [
      { job_name: 'consul', consul_sd_configs: [{ server, token, refresh_interval: '1s' }] },
      { job_name: 'http', http_sd_configs: [ofHttp] },
    ];
    writeFileSync(join(cluster.directory, 'prometheus.yml'), JSON.stringify({ scrape_configs }));
    startProgram(
      prometheus,
      ['--config.file=prometheus.yml', `--web.listen-address=127.0.0.1:${prometheusPort}`],
      options,
    );

    async function seen() {
      const routed = new Set<string>();
      for (const name of services.flatMap((each) => [each, each, each])) {
        const { status, body } = await call(`http://127.0.0.1:${traefikPort}`, 'GET', `/${name}`);
        if (status === 200) routed.add(body);
      }
      const { data } = (await call(`http://127.0.0.1:${prometheusPort}`, 'GET', '/api/v1/targets')).body;
      const targets: { scrapePool: string; labels: { instance: string } }[] = data.activeTargets;
      // The member itself is a target too, and has no entry in the map.
      const idsOf = (job: string) =>
        targets
          .flatMap(({ scrapePool, labels }) => (scrapePool === job && idsByAddress.get(labels.instance)) || [])
          .sort();
      return { traefik: [...routed].sort(), consul: idsOf('consul'), http: idsOf('http') };
    }
    const expectAllToUse = (...names: string[]) => {
      const ids = names.map((name) => `${name}-staging-qa`);
      return expect.poll(seen, { interval: 250, timeout: 90_000 }).toEqual({ traefik: ids, consul: ids, http: ids });
    };
    await expectAllToUse('shared-mail', 'web');

    await add('shared-cache', 'production');
    await add('shared-cache', 'staging-qa');
    await callAsAdmin(url, 'PATCH', 'tokens/edge', { read_services: ['shared-*'] });
    await expectAllToUse('shared-cache', 'shared-mail');
  },
);
