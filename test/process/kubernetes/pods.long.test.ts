/**
 * These tests follow docs/kubernetes.md in a cluster with real nodes. test/README.md shows how to name a cluster, or
 * start one. The tests of one group use one installation, in their order.
 */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { version } from '../../../src/shared/base/runtime/version.ts';
import { commandsUnder, yamlUnder } from '../../docs/chart-examples.ts';
import { projectDirectory } from '../../harness/docker-commands.ts';
import { latestRelease, latestReleasedVersion } from '../../harness/released-programs.ts';
import { arePodsWanted, guideValues, Operator, repository, stepTimeoutMs } from './pod-operator.ts';
import { ServicePod } from './service-pod.ts';

const upgrade = 'Upgrade, or change the template';
const inPods = { skip: !arePodsWanted, timeout: stepTimeoutMs };
const uids = '.metadata.uid';

let pushedImage: Promise<string> | undefined;

/** Gives a group of tests its own namespace. The first group builds the image as the guide does. */
function useNamespace() {
  const operator = new Operator();
  beforeAll(async () => {
    await operator.begin();
    pushedImage ??= operator.follow('Install', 0, projectDirectory);
    await pushedImage;
  }, stepTimeoutMs);
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.log(await operator.diagnosis()), stepTimeoutMs));
  afterAll(() => operator.end(), stepTimeoutMs);
  return { operator, billing: new ServicePod(operator) };
}

/** Runs the guide's `helm upgrade` with further arguments. */
const upgradeWith = (operator: Operator, more: string) => operator.run(`${commandsUnder(upgrade)[0]} ${more}`);

describe(`an installation of ${latestReleasedVersion}`, inPods, () => {
  const { operator, billing } = useNamespace();
  const oldImage = `${repository}:${latestRelease}`;

  beforeAll(async () => {
    const sources = join(operator.directory, 'released');
    mkdirSync(sources);
    await operator.run(`git archive ${latestRelease} | tar -x -C '${sources}'`, projectDirectory);
    await operator.run(`docker build -t ${oldImage} . && docker push ${oldImage}`, sources);
    operator.save('values.yaml', { ...guideValues(), image: { repository, tag: latestRelease } });
    await operator.run(`
      chora-manifest secret --file cluster-secret
      kubectl create secret generic manifest --from-file=cluster-secret
      helm install manifest released/deploy/chora-manifest --values values.yaml --timeout 15m`);
    await operator.untilHealthy();
    await billing.start(oldImage);
  }, stepTimeoutMs);

  test('upgrades under traffic, loses no write and fails no lookup', async () => {
    const stopTraffic = billing.begin('traffic');
    await operator.until('kubectl exec manifest-0 -- chora-manifest get billing | grep traffic-0');
    await operator.follow('Save a backup');
    operator.save('values.yaml', guideValues());
    await operator.follow(upgrade);
    expect(await operator.ofMembers('.spec.containers[0].image')).toEqual(Array(3).fill(`${repository}:${version}`));
    expect(await operator.ofMembers('.status.containerStatuses[0].ready')).toEqual(Array(3).fill('true'));

    const { acknowledged, failures } = await stopTraffic();
    console.log(`The service made ${acknowledged.length} writes and as many lookups during the upgrade.`);
    expect(failures).toEqual([]);
    expect(await billing.run('list')).toEqual(acknowledged.sort());
  });

  test('without managedRollout, Helm replaces no member, and the loop of the guide replaces all', async () => {
    const before = await operator.ofMembers(uids);
    await upgradeWith(operator, '--set members.managedRollout=false --set members.env.MANIFEST_LOG_LEVEL=warn');
    expect(await operator.ofMembers(uids)).toEqual(before);

    const stopTraffic = billing.begin('traffic');
    await operator.follow('Upgrade by hand');
    expect((await stopTraffic()).failures).toEqual([]);
    const logLevels = await operator.ofMembers('.spec.containers[0].env[?(@.name=="MANIFEST_LOG_LEVEL")].value');
    expect(logLevels).toEqual(['warn', 'warn', 'warn']);
  });
});

describe('a new installation', inPods, () => {
  const { operator, billing } = useNamespace();

  test('is ready when Helm ends, and serves a pod with its own token', async () => {
    operator.save('values.yaml', guideValues());
    expect(await operator.follow('Install', 1)).toContain('3 of 3 members');
    await billing.start(`${repository}:${version}`);
    await billing.run('register', 'first');
    expect(await billing.run('list')).toEqual(['first']);
  });

  test('an option that the member refuses stops the upgrade before any member is replaced', async () => {
    const before = await operator.ofMembers(uids);
    await expect(upgradeWith(operator, '--set members.env.MANIFEST_DNS_ALLOW=10.0.0.0/88')).rejects.toThrow('-check');
    expect(await operator.run('kubectl logs job/manifest-check')).toContain('10.0.0.0/88');
    expect(await operator.ofMembers(uids)).toEqual(before);
  });

  test('a release that cannot start stops at the first member, and the next upgrade repairs only that one', async () => {
    const [first, second] = await operator.ofMembers(uids);
    operator.save('broken.yaml', { members: { initContainers: [{ name: 'broken', command: ['false'] }] } });
    await expect(upgradeWith(operator, '--values broken.yaml')).rejects.toThrow('-rollout');
    expect(await operator.run('kubectl logs job/manifest-rollout')).toContain('manifest-2 is in CrashLoopBackOff');
    expect(await operator.ofMembers('.status.containerStatuses[0].ready')).toEqual(['true', 'true', 'false']);
    await billing.run('register', 'second');

    await operator.follow(upgrade);
    expect(await operator.ofMembers('.status.containerStatuses[0].ready')).toEqual(['true', 'true', 'true']);
    expect((await operator.ofMembers(uids)).slice(0, 2)).toEqual([first, second]);
  });

  test('a member that has lost its volumes rejoins, and receives the data', async () => {
    const volume = () => operator.run('kubectl get pvc data-manifest-1 --output jsonpath={.spec.volumeName}');
    const lost = await volume();
    await operator.follow('A lost volume or node');
    await operator.untilHealthy();
    expect(await volume()).not.toBe(lost);
    expect(await operator.run('kubectl exec manifest-1 -- chora-manifest get billing')).toContain('second');
  });

  test('DNS answers through its Service while two of three pods are gone', async () => {
    await operator.run(`
      kubectl scale statefulset/manifest --replicas=1
      kubectl wait pod manifest-1 manifest-2 --for delete --timeout 5m
      kubectl wait pod manifest-0 --for condition=Ready=false --timeout 5m`);
    for (const service of ['manifest-dns', 'manifest-dns-0']) {
      expect(await billing.run('resolve', service, '10')).toEqual(Array(10).fill('192.0.2.1'));
    }
    await operator.run('kubectl scale statefulset/manifest --replicas=3');
    await operator.untilHealthy();
  });

  test('a restore brings back the instances and the token of the backup', async () => {
    await operator.follow('Save a backup');
    await billing.run('register', 'after-the-backup');
    operator.save('restore.yaml', yamlUnder('Restore a backup'));
    await operator.follow('Restore a backup');
    await operator.until('kubectl exec manifest-0 --container restore -- true');
    await operator.follow('Restore a backup', 1);
    await operator.untilHealthy();
    expect(await billing.run('list')).toEqual(['first', 'second']);

    await operator.follow(upgrade);
    expect(await operator.ofMembers('.spec.initContainers')).toEqual(['']);
    expect(await billing.run('list')).toEqual(['first', 'second']);
  });

  test('the sync exports a pod, and a rollout with a wrong address keeps the working sync', async () => {
    await operator.follow('The sync');
    const sync = parse(yamlUnder('The sync').replaceAll('[shop]', `[${operator.namespace}]`));
    operator.save('values.yaml', { ...guideValues(), ...sync });
    await upgradeWith(operator, '--wait');
    const wrongAddress = '--wait --timeout 1m --set sync.url=https://manifest:8501';
    await expect(upgradeWith(operator, wrongAddress)).rejects.toThrow('manifest-sync');

    await operator.run(`
      kubectl label pod billing app=web
      kubectl expose pod billing --name web --port 80 --labels chora-manifest/export=web`);
    const address = await operator.run('kubectl get pod billing --output jsonpath={.status.podIP}');
    expect(await operator.until('kubectl exec manifest-0 -- chora-manifest get web | grep prod-a')).toContain(address);
  });
});
