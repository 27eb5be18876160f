/**
 * Helm installs and upgrades the chart in a real control plane. The scripts of its hooks
 * run as processes, with the variables and the rights of their pods. The tests write the status of pods and Jobs.
 */

import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { belowRoot, valueSets } from '../../docs/chart-examples.ts';
import { clusterSecret, fastProgram } from '../../harness/cluster.ts';
import { chartDirectory, helmPath } from '../../harness/helm.ts';
import { ApiServer, isKubernetesMissing, startTimeoutMs } from '../../harness/kubernetes-api-server.ts';

interface Spec {
  readonly serviceAccountName?: string;
  readonly containers: [{ command: string[]; args: [string]; env: { name: string; value?: string }[] }];
}
interface Pod {
  readonly metadata: { name: string; uid: string };
  readonly spec: Spec;
}
interface Job {
  readonly metadata: { name: string };
  readonly spec: { template: { spec: Spec } };
  readonly status: { startTime?: string };
}

const longAgo = '2020-01-01T00:00:00Z';
const running = (ready: 'True' | 'False', container: object) => ({
  phase: 'Running',
  conditions: [{ type: 'Ready', status: ready, lastTransitionTime: longAgo }],
  containerStatuses: [{ name: 'manifest', image: 'a', imageID: 'a', ready: false, restartCount: 1, ...container }],
});
const statuses = {
  ready: running('True', { started: true }),
  unready: running('False', { started: true }),
  restarting: running('False', { started: false }),
  crashing: running('False', {
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode: 2, reason: 'Error' } },
  }),
  pending: { phase: 'Pending' },
};
type State = keyof typeof statuses;

describe.skipIf(isKubernetesMissing())('a managed rollout with a real API server', () => {
  let kubernetes: ApiServer;
  beforeAll(async () => {
    kubernetes = await ApiServer.start();
  }, startTimeoutMs);
  afterAll(() => kubernetes?.stop());

  /** This class runs Helm in one namespace, and meanwhile does the work of the kubelet and of the Job controller. */
  class Release {
    /** Chooses the state of each pod, several times a second. */
    stateOf: (pod: Pod) => State | Promise<State> = () => 'ready';
    hasSecret = true;
    /** Each pair is a text in the script of the rollout, and its replacement. */
    edits: [string, string][] = [['pollMs = 2_000', 'pollMs = 200']];
    readonly #namespace: string;
    readonly #written = new Map<string, State>();

    constructor(namespace: string) {
      this.#namespace = namespace;
    }

    static async create(namespace: string): Promise<Release> {
      await kubernetes.createNamespace(namespace, { 'pod-security.kubernetes.io/enforce': 'restricted' });
      return new Release(namespace);
    }

    upgrade(members: object = {}, ...flags: string[]) {
      const file = join(kubernetes.directory, `${this.#namespace}.json`);
      writeFileSync(file, JSON.stringify({ members }));
      return this.helm('upgrade', '--install', 'manifest', chartDirectory, '--values', file, ...flags);
    }

    /** Returns whether Helm has succeeded, the log of its hooks, and the numbers of the evicted pods in their order. */
    async helm(...args: string[]) {
      const cluster = ['--namespace', this.#namespace, '--kubeconfig', kubernetes.kubeconfig];
      const child = execFile(helmPath ?? '', [...args, ...cluster]);
      const jobs = `/apis/batch/v1/namespaces/${this.#namespace}/jobs`;
      let log = '';
      while (child.exitCode === null && child.signalCode === null) {
        const job = (await kubernetes.call<{ items: Job[] }>('GET', jobs)).items.find(
          ({ status }) => !status.startTime,
        );
        await this.#writePods();
        if (!job) continue;
        const { isOk, output } = await this.#run(job.spec.template.spec);
        log += output;
        const types = isOk ? ['SuccessCriteriaMet', 'Complete'] : ['FailureTarget', 'Failed'];
        const conditions = types.map((type) => ({ type, status: 'True' }));
        const status = { startTime: longAgo, conditions, ...(isOk && { completionTime: longAgo }) };
        await kubernetes.call('PATCH', `${jobs}/${job.metadata.name}/status`, { status });
      }
      const evicted = [...log.matchAll(/^Evicted manifest-(\d)/gm)].map(([, number]) => Number(number));
      return { isOk: child.exitCode === 0, evicted, log };
    }

    async #writePods(): Promise<void> {
      const pods = `/api/v1/namespaces/${this.#namespace}/pods`;
      for (const pod of (await kubernetes.call<{ items: Pod[] }>('GET', pods)).items) {
        const { name, uid } = pod.metadata;
        const state = await this.stateOf(pod);
        if (this.#written.get(uid) === state) continue;
        // The request fails if the pod has been evicted meanwhile.
        await kubernetes.call('PATCH', `${pods}/${name}/status`, { metadata: { uid }, status: statuses[state] }).then(
          () => this.#written.set(uid, state),
          () => {},
        );
      }
      await sleep(200);
    }

    async #run({ serviceAccountName = 'default', containers: [{ command, args, env: variables }] }: Spec) {
      const root = mkdtempSync(join(kubernetes.directory, 'hook-'));
      const account = join(root, 'var/run/secrets/kubernetes.io/serviceaccount');
      mkdirSync(account, { recursive: true });
      writeFileSync(join(account, 'token'), await kubernetes.tokenOf(this.#namespace, serviceAccountName));
      copyFileSync(kubernetes.caFile, join(account, 'ca.crt'));
      mkdirSync(join(root, 'run/manifest'), { recursive: true });
      if (this.hasSecret) writeFileSync(join(root, 'run/manifest/cluster-secret'), clusterSecret, { mode: 0o440 });
      mkdirSync(join(root, 'tmp'));
      symlinkSync(fastProgram(), join(root, 'chora-manifest'));

      const { hostname, port } = new URL(kubernetes.url);
      const env: Record<string, string> = { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port };
      for (const { name, value = this.#namespace } of variables) {
        env[name] = belowRoot(` ${value}`, root)
          .trim()
          .replaceAll(/\$\((\w+)\)/g, (all, other) => env[other] ?? all);
      }
      Object.assign(env, { MANIFEST_HOST: '127.0.0.1', PATH: `${root}:${dirname(process.execPath)}` });
      const script = this.edits
        .reduce((edited, [from, to]) => edited.replace(from, to), args[0])
        .replaceAll(/(?<=['=`])\/(?=var|tmp)/g, `${root}/`);
      const child = spawn(process.execPath, [...command.slice(1), script], { env, timeout: 120_000 });
      const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
      while (child.exitCode === null && child.signalCode === null) await this.#writePods();
      const [output, errors, [code]] = await ended;
      return { isOk: code === 0, output: output + errors };
    }
  }

  const debug = { env: { MANIFEST_LOG_LEVEL: 'debug' } };
  const hasDebug = ({ spec }: Pod) => spec.containers[0].env.some(({ value }) => value === 'debug');
  const shortSteps: [string, string] = ['stepLimitMs = 600_000', 'stepLimitMs = 10_000'];

  async function installed(namespace: string, members: object = {}): Promise<Release> {
    const release = await Release.create(namespace);
    expect(await release.upgrade(members)).toMatchObject({ isOk: true, evicted: [] });
    return release;
  }

  test('a change of only the JWT rules replaces each member, and an invalid option replaces none', async () => {
    const { jwtIssuers } = valueSets['workload identity'].members;
    const release = await installed('rules', { jwtIssuers });
    const changed = { jwtIssuers: [{ ...jwtIssuers[0], audience: 'other' }] };
    expect(await release.upgrade(changed)).toMatchObject({ isOk: true, evicted: [2, 1, 0] });
    const refused = await release.upgrade({ ...changed, env: { MANIFEST_CHECK_ALLOW: 'all' } });
    expect(refused).toMatchObject({ isOk: false, log: expect.stringContaining('MANIFEST_CHECK_ALLOW="all": must be') });
    expect(kubernetes.kubectl(['-n', 'rules', 'get', 'statefulset', '-o', 'json'])).not.toContain('CHECK_ALLOW');
    expect(await release.upgrade(changed)).toMatchObject({ isOk: true, evicted: [] });
  });

  test('a bad release stops at one member, which a rollback or a correction repairs first', async () => {
    const release = await installed('bad');
    release.stateOf = (pod) => (hasDebug(pod) ? 'crashing' : 'ready');
    const log = expect.stringMatching(/has stopped .*manifest-2 is in CrashLoopBackOff after exit code 2/);
    expect(await release.upgrade(debug)).toEqual({ isOk: false, evicted: [2], log });
    expect(kubernetes.kubectl(['-n', 'bad', 'get', 'jobs', '-o', 'name'])).toBe('job.batch/manifest-rollout\n');
    expect(await release.helm('rollback', 'manifest')).toMatchObject({ isOk: true, evicted: [2] });
    // The default wait of Helm 4 fails on the crashing pod if it looks before the controller has seen the old template.
    const isHelm3 = String(execFileSync(helmPath ?? '', ['version', '--short'])).startsWith('v3');
    const automatic = isHelm3 ? ['--atomic'] : ['--rollback-on-failure', '--wait=legacy'];
    expect(await release.upgrade(debug, ...automatic)).toMatchObject({ isOk: false, evicted: [2, 2] });
    expect(await release.upgrade(debug)).toMatchObject({ isOk: false, evicted: [2] });
    // Helm 3 would keep a variable that the failed release has added, so the correction changes its value.
    const corrected = { env: { MANIFEST_LOG_LEVEL: 'warn' } };
    expect(await release.upgrade(corrected)).toMatchObject({ isOk: true, evicted: [2, 1, 0] });
  });

  test('members that have lost their leader are not evicted, but a single unready member goes first', async () => {
    const release = await installed('leaderless');
    let isLost = false;
    release.edits.push(shortSteps);
    release.stateOf = (pod) => {
      // The new pod becomes ready only after the others have become unready.
      if (hasDebug(pod) && !isLost) {
        isLost = true;
        return 'unready';
      }
      return isLost && !hasDebug(pod) ? 'unready' : 'ready';
    };
    const log = expect.stringMatching(/has stopped .*manifest-1 is not ready.*\n.*manifest-0 is not ready/);
    expect(await release.upgrade(debug)).toEqual({ isOk: false, evicted: [2], log });
    release.edits.pop();
    release.stateOf = (pod) => (pod.metadata.name === 'manifest-0' && !hasDebug(pod) ? 'unready' : 'ready');
    expect(await release.upgrade(debug)).toMatchObject({ isOk: true, evicted: [0, 1] });
  });

  test('an old member that restarts is not evicted while the new member is not ready', async () => {
    const release = await installed('restart');
    let hasNewPod = false;
    release.edits.push(shortSteps);
    release.stateOf = (pod) => {
      hasNewPod ||= hasDebug(pod);
      if (hasDebug(pod)) return 'unready';
      return hasNewPod && pod.metadata.name === 'manifest-1' ? 'restarting' : 'ready';
    };
    expect(await release.upgrade(debug)).toMatchObject({ isOk: false, evicted: [2] });
  });

  test('the check accepts a release that brings its own Secret', async () => {
    const release = await installed('late');
    release.hasSecret = false;
    const log = expect.stringContaining('cluster-secret does not exist yet');
    expect(await release.upgrade({ sharedToken: true })).toEqual({ isOk: true, evicted: [2, 1, 0], log });
  });

  test('an installation names a missing Secret, and a correction replaces pods of which none has started', async () => {
    const release = await Release.create('secret');
    release.edits.push(['missingLimitMs = 120_000', 'missingLimitMs = 0']);
    const message = 'MountVolume.SetUp failed for volume "secrets" : secret "manifest" not found';
    release.stateOf = async ({ metadata: { name, uid } }) => {
      const involvedObject = { kind: 'Pod', namespace: 'secret', name, uid };
      const event = { metadata: { name: uid }, involvedObject, type: 'Warning', message };
      // The request fails if the event exists already.
      await kubernetes.call('POST', '/api/v1/namespaces/secret/events', event).catch(() => {});
      return 'pending' as const;
    };
    expect(await release.upgrade()).toEqual({ isOk: false, evicted: [], log: expect.stringContaining(message) });
    const started = new Set<string>();
    release.stateOf = (pod) => {
      if (!hasDebug(pod)) return 'pending';
      return started.add(pod.metadata.name).size >= 2 ? 'ready' : 'unready';
    };
    expect(await release.upgrade(debug)).toMatchObject({ isOk: true, evicted: [2, 1, 0] });
  });

  test('one member is upgraded despite failing requests, grows to three, and shrinks again', async () => {
    const release = await installed('sizes', { replicas: 1 });
    // The first requests go to a port on which nothing listens.
    release.edits.push([
      'port: KUBERNETES_SERVICE_PORT',
      'port: performance.now() < 2000 ? 1 : KUBERNETES_SERVICE_PORT',
    ]);
    const log = expect.stringContaining('ECONNREFUSED');
    expect(await release.upgrade({ replicas: 1, ...debug })).toEqual({ isOk: true, evicted: [0], log });
    release.edits.pop();
    expect(await release.upgrade({ join: true })).toMatchObject({ isOk: true, evicted: [0] });
    expect(await release.upgrade({ replicas: 1 })).toMatchObject({ isOk: true, evicted: [0] });
  });

  test('the values for a restore do not wait for the pods, and the next upgrade replaces them', async () => {
    const release = await installed('restore');
    const scale = (to: number) =>
      kubernetes.kubectl(['-n', 'restore', 'scale', 'statefulset/manifest', `--replicas=${to}`]);
    scale(0);
    expect(await release.upgrade(valueSets['a restore'].members)).toEqual({ isOk: true, evicted: [], log: '' });
    scale(3);
    expect(await release.upgrade()).toMatchObject({ isOk: true, evicted: [2, 1, 0] });
  });
});
