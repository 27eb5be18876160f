import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { parse, stringify } from 'yaml';
import { commandsUnder, yamlUnder } from '../../docs/chart-examples.ts';
import { projectDirectory } from '../../harness/docker-commands.ts';
import { npmEnvironment } from '../../harness/npm-environment.ts';
import { waitFor } from '../../harness/wait-for.ts';

const { TEST_PODS, TEST_IMAGE_REPOSITORY, KUBECONFIG } = process.env;

/** Pods run only on request, because `KUBECONFIG` alone may name a cluster that is in use. */
export const arePodsWanted = Boolean(TEST_PODS);
export const repository = TEST_IMAGE_REPOSITORY ?? '';
export const stepTimeoutMs = 1_800_000;
export const memberPods = ['manifest-0', 'manifest-1', 'manifest-2'];

/** If all pods share one emulated core, a starting pod would take the leadership from a member with the default times. */
const slowTimes = {
  MANIFEST_TICK_MS: 100,
  MANIFEST_RAFT_HEARTBEAT_MS: 500,
  MANIFEST_ELECTION_TIMEOUT_MS: 5_000,
  MANIFEST_LEADER_WAIT_MS: 6_000,
  MANIFEST_REQUEST_TIMEOUT_MS: 10_000,
};

/** Returns the values of the guide with DNS, and with members that fit on one small node. */
export function guideValues() {
  const { image } = parse(yamlUnder('Install'));
  return {
    image: { ...image, repository },
    members: {
      antiAffinity: 'preferred',
      resources: { requests: { cpu: '50m', memory: '128Mi' } },
      env: { ...parse(yamlUnder('DNS')).members.env, ...(TEST_PODS === 'slow' && slowTimes) },
    },
  };
}

/** An operator's shell, in a folder with the chart, and with a new namespace as the default of `kubectl` and Helm. */
export class Operator {
  readonly namespace = `manifest-test-${randomBytes(3).toString('hex')}`;
  readonly directory = mkdtempSync(join(tmpdir(), 'manifest-pods-'));
  readonly env = {
    ...npmEnvironment(),
    PATH: [join(this.directory, 'bin'), process.env.PATH, process.env.TEST_TOOLS].join(delimiter),
    KUBECONFIG: join(this.directory, 'kubeconfig'),
  };

  /** The namespace enforces the Pod Security level `restricted`, and its quota refuses containers without resources. */
  async begin(): Promise<void> {
    if (!KUBECONFIG || !repository) {
      throw new Error('With TEST_PODS, also set KUBECONFIG and TEST_IMAGE_REPOSITORY. See test/README.md.');
    }
    mkdirSync(join(this.directory, 'bin'));
    symlinkSync(join(projectDirectory, 'bin/chora-manifest.js'), join(this.directory, 'bin/chora-manifest'));
    symlinkSync(join(projectDirectory, 'deploy'), join(this.directory, 'deploy'));
    this.save('kubeconfig', await this.run(`KUBECONFIG='${KUBECONFIG}' kubectl config view --flatten --minify`));
    await this.run(`
      kubectl config set-context --current --namespace ${this.namespace}
      kubectl create namespace ${this.namespace}
      kubectl label namespace ${this.namespace} pod-security.kubernetes.io/enforce=restricted
      kubectl create quota all --hard requests.cpu=16,requests.memory=32Gi,limits.memory=32Gi`);
  }

  async end(): Promise<void> {
    await this.run(`kubectl delete namespace ${this.namespace} --ignore-not-found`);
    rmSync(this.directory, { recursive: true });
  }

  save(file: string, content: string | object): void {
    writeFileSync(join(this.directory, file), typeof content === 'string' ? content : stringify(content), {
      mode: 0o600,
    });
  }

  /** @throws with all output of the script, if one of its commands fails */
  async run(script: string, cwd = this.directory): Promise<string> {
    const options = { cwd, env: this.env, timeout: stepTimeoutMs, maxBuffer: 2 ** 26 };
    const { stdout } = await promisify(execFile)('sh', ['-ec', script], options).catch(({ stdout, stderr }) =>
      Promise.reject(new Error(`${script.trim()}\nfailed:\n${stdout.slice(-4_000)}${stderr.slice(-4_000)}`)),
    );
    return stdout;
  }

  /** Runs a shell block of docs/kubernetes.md, with the two replacements that the guide asks for. */
  follow(heading: string, position = 0, cwd = this.directory): Promise<string> {
    const script = commandsUnder(heading, position)
      .join('\n')
      .replaceAll('registry.example.com/chora-manifest', repository)
      .replace('namespace=default', `namespace=${this.namespace}`);
    return this.run(script, cwd);
  }

  /** Repeats a script until it succeeds. */
  until(script: string): Promise<string> {
    return waitFor(() => this.run(script), { timeoutMs: 600_000, everyMs: 2_000, what: script });
  }

  /** Returns one field of each member's pod. */
  async ofMembers(path: string): Promise<string[]> {
    const template = `{range .items[*]}{${path}}{"\\n"}{end}`;
    return (await this.run(`kubectl get pods ${memberPods.join(' ')} --output 'jsonpath=${template}'`))
      .trim()
      .split('\n');
  }

  async untilHealthy(): Promise<void> {
    await this.until(`kubectl wait pod ${memberPods.join(' ')} --for condition=Ready --timeout 5s`);
    await this.until('kubectl exec manifest-0 -- chora-manifest status | grep "^3 of 3 members"');
  }

  /** Returns what explains a failed test. */
  diagnosis(): Promise<string> {
    return this.run(`
      kubectl get pods,pvc
      kubectl get events --field-selector type=Warning | tail -n 20
      for pod in $(kubectl get pods --output name); do echo "$pod"; kubectl logs "$pod" --tail 15 2>&1 || true; done`);
  }
}
