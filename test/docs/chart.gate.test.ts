/** These tests need only Helm. `process/kubernetes/chart` gives the chart to a real API server. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { chartOptions, chartOptionsFile } from '../../scripts/docs/chart-options.ts';
import { hostNamesOf } from '../../src/server/config/addresses.ts';
import { optionTable, variableOf } from '../../src/server/config/option-table.ts';
import { readOptions } from '../../src/server/config/options.ts';
import { chartDirectory, helm, helmPath, plainManifests, plainManifestsFile, renderChart } from '../harness/helm.ts';
import { belowRoot, commandsUnder, objectsIn, valueSets, yamlUnder } from './chart-examples.ts';

const read = (path: string) => readFileSync(join(chartDirectory, path), 'utf8');
const ofKind = (text: string, wanted: string) => objectsIn(text).filter(({ kind }) => kind === wanted);

/** Returns the variables of the first member, with a cluster secret in place of the files. */
function environmentOf(text: string): Record<string, string> {
  const [{ metadata, spec }] = ofKind(text, 'StatefulSet');
  const environment: Record<string, string> = {
    POD: `${metadata.name}-0`,
    NAMESPACE: metadata.namespace,
    MANIFEST_CLUSTER_SECRET: 'a-secret-of-a-cluster-that-only-tests-know',
  };
  for (const { name, value } of spec.template.spec.containers[0].env as { name: string; value?: string }[]) {
    if (!value || name.endsWith('_FILE')) continue;
    environment[name] = value.replaceAll(/\$\((\w+)\)/g, (_all, other) => `${environment[other]}`);
  }
  return environment;
}

test('the chart has the version of the package', () => {
  const { version } = JSON.parse(read('../../package.json'));
  expect(parse(read('Chart.yaml'))).toMatchObject({ version, appVersion: version });
});

test('kubernetes.yaml keeps the names and the immutable fields of existing installations', () => {
  const text = readFileSync(plainManifestsFile, 'utf8');
  expect(objectsIn(text).map(({ kind, metadata }) => [kind, metadata.name, metadata.namespace])).toEqual([
    ['PodDisruptionBudget', 'manifest', undefined],
    ['ServiceAccount', 'manifest', undefined],
    ['Service', 'manifest-members', undefined],
    ['Service', 'manifest', undefined],
    ['StatefulSet', 'manifest', undefined],
  ]);
  const [{ spec }] = ofKind(text, 'StatefulSet');
  const claim = (name: string, storage: string) => ({
    metadata: { name },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
  });
  expect([spec.serviceName, spec.podManagementPolicy, spec.selector, spec.volumeClaimTemplates]).toEqual([
    'manifest-members',
    'Parallel',
    { matchLabels: { 'app.kubernetes.io/name': 'manifest' } },
    [claim('data', '4Gi'), claim('backups', '8Gi')],
  ]);
});

test('the chart has the current rules of the options', () => {
  const message = 'member-options.yaml is out of date: run "npm run docs"';
  expect(readFileSync(chartOptionsFile, 'utf8'), message).toBe(chartOptions());
});

test('the image has a numeric user, which runAsNonRoot requires', () => {
  const { userId, groupId } = parse(read('values.yaml'));
  expect(read('../../Dockerfile').match(/^USER .*/gm)).toEqual([`USER ${userId}:${groupId}`]);
});

test('the manual builds and pushes the image that the chart asks for', () => {
  const image = `${valueSets['the defaults'].image.repository}:${parse(read('Chart.yaml')).appVersion}`;
  expect(commandsUnder('Install')).toEqual([`docker build -t ${image} .`, `docker push ${image}`]);
});

test.skipIf(process.platform === 'win32').each(['a restore', 'a recovery'] as const)(
  'the init container for %s works only in one pod, repeats a failed attempt, and never repeats a success',
  (name) => {
    const root = mkdtempSync(join(tmpdir(), 'manifest-init-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    for (const path of ['var/lib/manifest/data', 'tmp']) mkdirSync(join(root, path), { recursive: true });
    writeFileSync(join(root, 'tmp/backup.snapshot'), '');
    const [{ command, args }] = valueSets[name].members.initContainers;
    const start = (pod: string, exitCode: number) => {
      writeFileSync(join(root, 'chora-manifest'), `#!/bin/sh\nprintf called; exit ${exitCode}`, { mode: 0o755 });
      const env = { HOSTNAME: pod, PATH: `${root}:${process.env.PATH}` };
      const { status, stdout } = spawnSync(command[0], [command[1], belowRoot(args[0], root)], { env });
      return [status, String(stdout)];
    };
    expect(start('manifest-1', 0)).toEqual([0, '']);
    expect(start('manifest-0', 1)).toEqual([1, 'called']);
    expect(start('manifest-0', 0)).toEqual([0, 'called']);
    expect(start('manifest-0', 0)).toEqual([0, '']);
  },
);

const upgradeLoop = commandsUnder('Upgrade by hand');

describe.skipIf(process.platform === 'win32')('the loop for an upgrade', () => {
  /**
   * Runs the loop with a simulated clock and a simulated kubectl. After an eviction, the old pod is still ready for a
   * minute. Then no pod exists for a minute, and the new pod gets `newStatus` after a further minute.
   */
  function runLoop(newStatus: 'True' | 'False', evictionCode = 0) {
    const simulation = `
      now=0
      date() { echo $now; }
      sleep() { now=$((now + 60)); [ $now -lt 3600 ] || exit 9; }
      kubectl() {
        if [ "$1" = create ]; then
          cat >/dev/null; [ ${evictionCode} = 0 ] || return 1
          echo $now >"$pod"; echo "$pod at $now"; return
        fi
        age=0; [ ! -e "$pod" ] || age=$((now - $(cat "$pod")))
        case $age in 0) seen=old/True ;; 60) seen= ;; 120) seen=new/ ;; *) seen=new/${newStatus} ;; esac
        case "$*" in *Ready*) echo "$seen" ;; *) echo "\${seen%/*}" ;; esac
      }`;
    const cwd = mkdtempSync(join(tmpdir(), 'manifest-loop-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const script = [simulation, ...upgradeLoop].join('\n');
    const { status, stdout, stderr } = spawnSync('sh', ['-c', script], { cwd, encoding: 'utf8' });
    return [status, stdout + stderr];
  }

  test('evicts a pod only when the new pod before it is ready', () => {
    expect(runLoop('True')).toEqual([0, 'manifest-2 at 0\nmanifest-1 at 180\nmanifest-0 at 360\n']);
  });

  test('stops at the first pod that does not become ready, or cannot be evicted', () => {
    expect(runLoop('False')).toEqual([1, 'manifest-2 at 0\nStopped: manifest-2 is not ready after 10 minutes.\n']);
    expect(runLoop('True', 1)).toEqual([1, 'Stopped: manifest-2 is not evicted after 10 minutes.\n']);
  });
});

describe.skipIf(!helmPath)('the chart (needs helm)', () => {
  test('generates kubernetes.yaml', () => {
    const message = 'docs/kubernetes.yaml is out of date: run "npm run tool -- docs:kubernetes"';
    expect(readFileSync(plainManifestsFile, 'utf8'), message).toBe(plainManifests());
  });

  test.each(Object.entries(valueSets))(
    'passes helm lint, and gives members valid options, with %s',
    (_name, values) => {
      expect(helm(['lint', '--strict', chartDirectory], values)).toContain('0 chart(s) failed');
      // `helm lint` does not fail when a template refuses the values.
      const text = renderChart(values);
      expect(ofKind(text, 'Secret')).toEqual([]);
      if (ofKind(text, 'StatefulSet').length > 0) readOptions({ flags: {}, environment: environmentOf(text) });
    },
  );

  test('is secure by default', () => {
    const text = renderChart({});
    expect(readOptions({ flags: {}, environment: environmentOf(text) }).secure).toBe(true);
    const [{ spec }] = ofKind(text, 'StatefulSet');
    expect(JSON.stringify(spec)).not.toContain('MANIFEST_AUTH_TOKEN');
    expect(spec.template.spec.automountServiceAccountToken).toBe(false);
  });

  test('derives the options of a member from the release and the values', () => {
    const text = renderChart(valueSets['unusual values'], 'registry', 'infra');
    const environment = environmentOf(text);
    const options = readOptions({ flags: {}, environment });
    expect(options).toMatchObject({ nodeId: 'registry-0', maxInstances: 3_000_000 });
    expect(environment.MANIFEST_JOIN).toBe('true');
    expect(environment.MANIFEST_PEERS?.split(',').slice(4)).toEqual([
      'registry-4=registry-4.registry-members.infra.svc.k8s.example:8503',
    ]);
    expect(environment.NODE_OPTIONS).toBe('--max-old-space-size=1152');
    const hosts = ['registry.infra.svc.k8s.example', 'registry.example.com'];
    expect(hostNamesOf(options)).toEqual(expect.arrayContaining(hosts));
    expect(text).toContain('--unknown-after=30m');
    expect(text).toContain(`"https://${hosts[0]}:8500"`);
  });

  test('gives the sync only Roles if it has namespaces, and lets it write only where it imports', () => {
    const text = renderChart(valueSets['unusual values']);
    expect(ofKind(text, 'ClusterRole')).toEqual([]);
    const roles = ofKind(text, 'Role').filter(({ metadata }) => metadata.name !== 'manifest-rollout');
    expect(roles.map(({ metadata, rules }) => `${metadata.namespace}: ${rules[1].verbs}`)).toEqual([
      'shop: list,watch,create,patch,delete',
      '123: list,watch',
      'no: list,watch,create,patch,delete',
    ]);
  });

  /** Returns the pods of the members and of the sync. `chart-hooks` tests those of the Jobs. */
  const podsOf = (values: object) =>
    objectsIn(renderChart(values)).flatMap(({ kind, spec }) => (kind === 'Job' ? [] : (spec?.template ?? [])));

  test('listens on both address families, unless the values name a host', () => {
    const hostsWith = (env: object) =>
      podsOf({ members: { env } })[0].spec.containers[0].env.filter(
        ({ name }: { name: string }) => name === 'MANIFEST_HOST',
      );
    expect(hostsWith({})).toMatchObject([{ value: '::' }]);
    expect(hostsWith({ MANIFEST_HOST: '0.0.0.0' })).toMatchObject([{ value: '0.0.0.0' }]);
  });

  test('gives all pods their labels, priority and ids, and all containers /tmp and the further volumes', () => {
    const pods = podsOf(valueSets['unusual values']);
    expect(pods).toHaveLength(2);
    for (const { metadata, spec } of pods) {
      expect(metadata.labels).toMatchObject({ team: 'platform', 'app.kubernetes.io/name': expect.any(String) });
      expect(spec.priorityClassName).toBe('system-cluster-critical');
      expect(spec.securityContext).toMatchObject({ runAsUser: 1_000_650_000, runAsGroup: 0, fsGroup: 0 });
      expect(spec.volumes).toContainEqual({ name: 'tmp', emptyDir: {} });
      expect(spec.volumes).toContainEqual({ name: 'certificate', secret: { secretName: 'certificate' } });
      for (const { volumeMounts } of [...spec.containers, ...(spec.initContainers ?? [])]) {
        expect(volumeMounts).toContainEqual({ name: 'tmp', mountPath: '/tmp' });
        expect(volumeMounts).toContainEqual({ name: 'certificate', mountPath: '/run/certificate' });
      }
    }
  });

  test('leaves the user and the group to the platform if they are null', () => {
    const [{ spec }] = podsOf(valueSets['ids from the platform']);
    expect(Object.keys(spec.securityContext)).toEqual(['runAsNonRoot', 'fsGroupChangePolicy', 'seccompProfile']);
  });

  test('offers DNS over UDP and TCP, but not through the load balancer for clients', () => {
    const members = { ...valueSets.dns.members, ...valueSets['a load balancer'].members };
    const [, clients, dns] = ofKind(renderChart({ members }), 'Service');
    expect(clients.spec).toMatchObject({
      type: 'LoadBalancer',
      externalTrafficPolicy: 'Local',
      loadBalancerSourceRanges: ['10.0.0.0/8'],
      ports: [{ port: 8500 }, { port: 8502 }],
    });
    expect([dns.metadata.name, dns.spec.type]).toEqual(['manifest-dns', undefined]);
    expect(dns.spec.ports).toMatchObject(['UDP', 'TCP'].map((protocol) => ({ port: 8600, protocol })));
  });

  test('prints the loop of the manual in its notes if it manages no rollout', () => {
    const output = helm(['install', 'manifest', chartDirectory, '--namespace', 'default', '--dry-run=client'], {
      members: { managedRollout: false },
    });
    expect(output).toContain(upgradeLoop.map((line) => `  ${line}`).join('\n'));
  });

  test('leads DNS queries to members that are not ready, through one Service for all and one for each', () => {
    const services = ofKind(renderChart(valueSets.dns), 'Service').slice(1);
    expect(services.map(({ metadata, spec }) => [metadata.name, spec.publishNotReadyAddresses, spec.selector])).toEqual(
      [
        ['manifest', undefined, { 'app.kubernetes.io/name': 'manifest' }],
        ['manifest-dns', true, { 'app.kubernetes.io/name': 'manifest' }],
        ...[0, 1, 2].map((i) => [`manifest-dns-${i}`, true, { 'statefulset.kubernetes.io/pod-name': `manifest-${i}` }]),
      ],
    );
  });

  test.each([
    [{}, 5],
    [{ stopDelaySeconds: null }, 5],
    [{ stopDelaySeconds: 30 }, 30],
  ])('delays the stop of a member with %j by %i s, and leaves time for a clean shutdown', (members, seconds) => {
    const [{ spec }] = podsOf({ members });
    expect(spec.containers[0].lifecycle).toEqual({ preStop: { exec: { command: ['sleep', `${seconds}`] } } });
    const { shutdownGraceMs } = readOptions({ flags: {}, environment: {} });
    expect(spec.terminationGracePeriodSeconds).toBeGreaterThan(seconds + shutdownGraceMs / 1_000);
  });

  test('gives an init container the resources of a member, unless it has its own or is a sidecar', () => {
    const own = { limits: { memory: '64Mi' } };
    const initContainers = [
      ...valueSets['a restore'].members.initContainers,
      { name: 'small', resources: own },
      { name: 'sidecar', restartPolicy: 'Always' },
    ];
    const [{ spec }] = podsOf({ members: { initContainers } });
    const resources = spec.initContainers.map((container: { resources?: object }) => container.resources);
    expect(resources).toEqual([spec.containers[0].resources, own, undefined]);
    expect(spec.initContainers[0].env).toEqual([{ name: 'NODE_OPTIONS', value: '--max-old-space-size=1536' }]);
  });

  test('has no claim that the steps for a lost node leave behind', () => {
    const [{ spec }] = ofKind(renderChart({}), 'StatefulSet');
    const [deletion] = commandsUnder('A lost volume or node');
    for (const { metadata } of spec.volumeClaimTemplates) expect(deletion).toContain(` ${metadata.name}-manifest-1 `);
  });

  test('has a writable volume where the manual saves a backup', () => {
    const [, mountPath] = /snapshot save (\S+)\//.exec(commandsUnder('Save a backup').join('\n')) ?? [];
    expect(podsOf({})[0].spec.containers[0].volumeMounts).toContainEqual({ name: 'tmp', mountPath });
  });

  test('accepts in members.env what a member accepts', () => {
    const controlled = read('templates/checks.yaml');
    const free = optionTable.filter(({ name }) => !controlled.includes(`"${variableOf(name)}"`));
    const others = { TZ: 'UTC', MANIFEST_CONFIG: '/run/a.yaml', MANIFEST_ZONE: 'a', MANIFEST_SERVICE_HOST: 'a' };
    for (const samples of [[], ['YES', '1m30s', '7d', 'level', 1], [0, 0.5, 3_000_000, '500ms', false, 'off']]) {
      const entries = free.map(({ name, schema, fallback }) => [
        variableOf(name),
        samples.find((sample) => schema.safeParse(String(sample)).success) ?? ` ${fallback} `,
      ]);
      renderChart({ members: { env: { ...Object.fromEntries(entries), ...others } } });
    }
    renderChart({ members: { env: { LEVEL: 'debug', MANIFEST_LOG_LEVEL: '$(LEVEL)' } } });
  });

  test('keeps the old pod of the sync until the probe of the new pod passes', () => {
    const [{ spec }] = ofKind(renderChart(valueSets['the sync']), 'Deployment');
    const [{ args, ports, readinessProbe, livenessProbe }] = spec.template.spec.containers;
    expect(spec.strategy.rollingUpdate.maxUnavailable).toBe(0);
    expect(args).toContain(`--probe-port=${ports[0].containerPort}`);
    expect([readinessProbe.httpGet, livenessProbe.httpGet]).toEqual(
      ['/readyz', '/livez'].map((path) => ({ path, port: ports[0].name })),
    );
  });

  const allObjects = { ...valueSets['the sync with workload identity'] };
  allObjects.members = { ...allObjects.members, ...valueSets.dns.members };

  test('gives all objects the standard labels, and each kind of Service its own component', () => {
    const text = renderChart(allObjects);
    const standard = ['name', 'instance', 'component', 'version', 'managed-by'].map(
      (key) => `app.kubernetes.io/${key}`,
    );
    for (const { metadata } of objectsIn(text))
      expect(Object.keys(metadata.labels)).toEqual([...standard, 'helm.sh/chart']);
    const components = ofKind(text, 'Service').map(({ metadata }) => metadata.labels['app.kubernetes.io/component']);
    expect([...new Set(components)]).toEqual(['members', 'clients', 'dns', 'member-dns']);
  });

  test('works as a dependency, and then uses the name of the release only in a label', () => {
    const parent = mkdtempSync(join(tmpdir(), 'manifest-parent-'));
    onTestFinished(() => rmSync(parent, { recursive: true }));
    cpSync(chartDirectory, join(parent, 'charts/chora-manifest'), { recursive: true });
    const dependencies = [{ name: 'chora-manifest', version: '*', condition: 'chora-manifest.enabled' }];
    writeFileSync(
      join(parent, 'Chart.yaml'),
      JSON.stringify({ apiVersion: 'v2', name: 'a', version: '1.0.0', dependencies }),
    );
    const values = { ...parse(yamlUnder('As a dependency'))['chora-manifest'], ...allObjects };
    const render = (more: object) =>
      objectsIn(
        helm(['template', 'shop', parent, '--namespace', 'default'], { 'chora-manifest': { ...values, ...more } }),
      );
    const alone = renderChart(allObjects).replaceAll(/(?<=app\.kubernetes\.io\/instance: "?)manifest/g, 'shop');
    expect(render({})).toEqual(objectsIn(alone));
    expect(render({ enabled: false })).toEqual([]);
  });

  const sync = (more: object) => ({ sync: { enabled: true, source: 'prod-a', ...more } });

  test.each([
    [{ enabled: false }, /Add a condition to the dependency/],
    [{ fullnameOverride: 'A' }, /Begin with a letter/],
    [{ members: { replica: 5 } }, /members.*replica\b/],
    [{ members: { secure: 'false' } }, /members.secure.*boolean/],
    [{ members: { resources: { limits: { memory: '2GB' } } } }, /limits\.memory is "2GB"\. Give at least 256Mi/],
    [{ members: { env: { MANIFEST_SECURE: false } } }, /use members\.secure instead/],
    [{ members: { env: { MANIFEST_REST_PORT: 80 } } }, /MANIFEST_REST_PORT, but the Services/],
    [{ members: { env: { MANIFEST_DNS_PORT: 8600 } } }, /Add MANIFEST_DNS_ALLOW/],
    [{ members: { env: { MANIFEST_DNS_PORT: 'dns' } } }, /Use a port such as 8600/],
    [{ members: { env: { MANIFEST_DNS_PORT: 8500 } } }, /Use a port such as 8600/],
    [{ members: { env: { MANIFEST_LOG_LEVL: 'debug' } } }, /MANIFEST_LOG_LEVL, which is not an option/],
    [{ members: { env: { MANIFEST_LOG_LEVEL: 'warning' } } }, /"warning", but the value must be one of trace, debug/],
    [{ members: { env: { MANIFEST_VALIDATE_DEPENDENCIES: 'on' } } }, /must be true or false/],
    [{ members: { env: { MANIFEST_MAX_INSTANCES: 0 } } }, /must be a whole number of instances from 1/],
    [{ members: { env: { MANIFEST_REMOVE_AFTER: '5 minutes' } } }, /must be a number of seconds/],
    [{ members: { dnsService: { loadBalancerSourceRanges: ['10.0.0.0/8'] } } }, /Set its type to LoadBalancer/],
    [{ members: { podLabels: { 'app.kubernetes.io/name': 'a' } } }, /by which the chart selects its pods/],
    [{ members: { extraVolumes: [{ name: 'data' }] } }, /Choose another name/],
    [{ members: { replicas: 1, join: true } }, /no cluster to join/],
    [{ members: { enabled: false } }, /would install nothing/],
    [{ members: { enabled: false }, ...sync({}) }, /Set sync\.url/],
    [sync({ source: 'Prod A' }), /sync\.source is "Prod A"/],
    [sync({ url: 'manifest:8500' }), /Begin each address with http/],
    [sync({}), /Set sync\.tokenSecret or sync\.tokenAudience/],
    [sync({ tokenSecret: 'a' }), /Set sync\.caSecret/],
    [sync({ tokenSecret: 'a', tokenAudience: 'b' }), /Remove one of them/],
    [sync({ tokenAudience: 'b', caSecret: 'c' }), /Add a rule for the sync/],
  ])('refuses %j, and names the mistake', (values, message) => {
    expect(() => renderChart(values)).toThrow(message);
  });

  test('refuses a release name that cannot name a Service', () => {
    expect(() => renderChart({}, '1.registry')).toThrow('Begin with a letter');
  });
});
