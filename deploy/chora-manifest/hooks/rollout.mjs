/*
 * This script replaces the outdated pods of the members one at a time, and ends when all members are ready.
 *
 * Each decision depends only on the present state in Kubernetes. So a second run continues where the first has
 * stopped, and two runs at once choose the same pod.
 */
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * @typedef {{ reason?: string, message?: string, exitCode?: number }} Cause
 * @typedef {{ waiting?: Cause, terminated?: Cause }} State
 * @typedef {{ name: string, started?: boolean, restartCount: number, state?: State, lastState?: State }} Container
 * @typedef {object} Pod
 * @property {{ name: string, uid: string, resourceVersion: string, deletionTimestamp?: string,
 *   labels: Record<string, string> }} metadata
 * @property {{ phase: string, conditions?: (Cause & { type: string, status: string })[],
 *   containerStatuses?: Container[], initContainerStatuses?: Container[] }} status
 * @typedef {object} StatefulSet
 * @property {{ generation: number, uid: string }} metadata
 * @property {{ replicas: number }} spec
 * @property {{ observedGeneration?: number, updateRevision?: string, availableReplicas?: number }} status
 * @typedef {{ reason: string, patienceMs?: number }} Wait Without `patienceMs`, only the limit of the step applies.
 */

const { STATEFUL_SET: name, NAMESPACE: namespace, KUBERNETES_SERVICE_HOST, KUBERNETES_SERVICE_PORT } = process.env;
const account = '/var/run/secrets/kubernetes.io/serviceaccount';
const core = `/api/v1/namespaces/${namespace}`;
const kubectl = `kubectl --namespace ${namespace}`;
const stepLimitMs = 600_000;
/** A missing image or Secret is usually a mistake, but may also arrive a little later. */
const missingLimitMs = 120_000;
const pollMs = 2_000;

/**
 * Sends a GET, or a POST if there is a body.
 * @template Result
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<Result>}
 */
function call(path, body) {
  const options = {
    host: KUBERNETES_SERVICE_HOST,
    port: KUBERNETES_SERVICE_PORT,
    path,
    method: body ? 'POST' : 'GET',
    ca: readFileSync(`${account}/ca.crt`),
    // The CA of a cluster can be an intermediate, which Node.js otherwise trusts only together with its root.
    allowPartialTrustChain: true,
    headers: { authorization: `Bearer ${readFileSync(`${account}/token`)}`, 'content-type': 'application/json' },
    signal: AbortSignal.timeout(30_000),
  };
  return new Promise((resolve, reject) => {
    const sent = request(options, (response) => {
      const parse = (/** @type {string} */ content) => {
        const result = JSON.parse(content);
        if ((response.statusCode ?? 0) >= 300) throw new Error(result.message);
        return result;
      };
      text(response).then(parse).then(resolve, reject);
    });
    sent.on('error', reject).end(body && JSON.stringify(body));
  });
}

const isReady = (/** @type {Pod} */ { status }) =>
  status.conditions?.some((condition) => condition.type === 'Ready' && condition.status === 'True') ?? false;

/** A member that has passed its startup probe answers DNS and may vote, even while it is not ready. */
const isRunning = (/** @type {Pod} */ pod) =>
  isReady(pod) || (pod.status.containerStatuses?.some((each) => each.name === 'manifest' && each.started) ?? false);

/** A container that is merely restarting is not stuck, and will soon vote again. */
const isStuck = (/** @type {Pod} */ { status }) =>
  status.phase !== 'Running' ||
  (status.containerStatuses ?? []).some(({ state }) => /BackOff|Image|Error/.test(state?.waiting?.reason ?? ''));

/** Returns the latest warning about an object. Only events name a missing Secret or an exceeded quota. */
async function warningAbout(/** @type {{ metadata: { uid: string } }} */ { metadata }) {
  /** @type {{ items: Cause[] }} */
  const { items } = await call(`${core}/events?fieldSelector=type=Warning,involvedObject.uid=${metadata.uid}`);
  return items.at(-1)?.message ?? 'Kubernetes reports no problem';
}

/** Explains why a pod is not ready. @returns {Promise<Wait>} */
async function diagnose(/** @type {Pod} */ pod) {
  const { metadata, status } = pod;
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
  for (const { name: container, state, lastState, restartCount } of containers) {
    const { reason = '', message = '' } = state?.waiting ?? {};
    if (reason === 'CrashLoopBackOff') {
      const { exitCode, reason: cause } = lastState?.terminated ?? {};
      const log = `${kubectl} logs ${metadata.name} --container ${container}`;
      // A member exits with 2 if its options are invalid.
      const isFinal = exitCode === 2 || restartCount >= 3;
      return {
        reason: `${metadata.name} is in ${reason} after exit code ${exitCode} (${cause}); see "${log}"`,
        ...(isFinal && { patienceMs: 0 }),
      };
    }
    if (/Image|ConfigError/.test(reason)) {
      const patienceMs = reason === 'InvalidImageName' ? 0 : missingLimitMs;
      return { reason: `${metadata.name} is in ${reason}: ${message}`, patienceMs };
    }
  }
  if (status.phase === 'Pending') {
    const warning = await warningAbout(pod);
    const isMissing = /(secret|configmap) ".*" not found/.test(warning);
    return { reason: `${metadata.name} is pending: ${warning}`, ...(isMissing && { patienceMs: missingLimitMs }) };
  }
  return { reason: `${metadata.name} is not ready; see "${kubectl} logs ${metadata.name}"` };
}

/** Evicts a pod, unless the pod has changed since it was read. The disruption budget may refuse the eviction. */
async function evict(/** @type {Pod} */ { metadata: { name, uid, resourceVersion } }) {
  const deleteOptions = { preconditions: { uid, resourceVersion } };
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name }, deleteOptions };
  await call(`${core}/pods/${name}/eviction`, eviction).catch((error) => {
    throw new Error(`the eviction of ${name}: ${error.message}`);
  });
  console.log(`Evicted ${name}.`);
}

/** Evicts the next pod if that is safe. @returns {Promise<Wait | 'evicted' | 'done'>} */
async function step() {
  // The pods are read first, so that none of them can be newer than the StatefulSet's revision.
  /** @type {{ items: Pod[] }} */
  const { items } = await call(`${core}/pods?labelSelector=app.kubernetes.io/name=${name}`);
  /** @type {StatefulSet} */
  const set = await call(`/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`);
  const { observedGeneration = 0, updateRevision, availableReplicas = 0 } = set.status;
  if (observedGeneration < set.metadata.generation) return { reason: 'Kubernetes has not yet seen the new template' };

  const stopping = items.find(
    ({ metadata }) => metadata.deletionTimestamp && metadata.labels['controller-revision-hash'],
  );
  if (stopping) return { reason: `${stopping.metadata.name} is stopping` };
  /** @type {Pod[]} */
  const pods = [];
  for (let ordinal = set.spec.replicas - 1; ordinal >= 0; ordinal--) {
    const pod = items.find(({ metadata }) => metadata.name === `${name}-${ordinal}`);
    if (!pod) return { reason: `${name}-${ordinal} does not exist: ${await warningAbout(set)}` };
    pods.push(pod);
  }

  const updated = pods.filter(({ metadata }) => metadata.labels['controller-revision-hash'] === updateRevision);
  const outdated = pods.filter((pod) => !updated.includes(pod));
  const unready = pods.filter((pod) => !isReady(pod));
  const isStable = unready.length === 0 && availableReplicas >= pods.length;
  if (isStable && outdated.length === 0) return 'done';

  // A new pod cannot become ready without a majority. So once it runs, the next pod that is stuck may follow.
  const stuck = updated.every(isRunning) ? outdated.find((pod) => !isRunning(pod) && isStuck(pod)) : undefined;
  // Members without a leader are unready together, and the budget does not protect them.
  const onlyUnready = unready.length === 1 ? outdated.find((pod) => !isReady(pod)) : undefined;
  const next = stuck ?? onlyUnready ?? (isStable ? outdated[0] : undefined);
  if (next) return evict(next).then(() => 'evicted');

  if (unready.length === 0) return { reason: 'the members have only just become ready' };
  const waits = await Promise.all(unready.map(diagnose));
  // The failure of an outdated pod says nothing about this release.
  const limits = waits.flatMap((wait, i) => (updated.some((pod) => pod === unready[i]) ? (wait.patienceMs ?? []) : []));
  const reason = waits.map((wait) => wait.reason).join('\n  and ');
  return { reason, ...(limits.length > 0 && { patienceMs: Math.min(...limits) }) };
}

// A process with the id 1 ignores signals for which it has no handler.
process.on('SIGTERM', () => process.exit(143));

let [stepStart, troubleStart, lastReason] = [performance.now(), performance.now(), ''];
for (;;) {
  /** @type {Wait | 'evicted' | 'done'} */
  const outcome = await step().catch((error) => ({ reason: `a request to Kubernetes has failed: ${error.message}` }));
  const now = performance.now();
  if (outcome === 'done') break;
  if (outcome === 'evicted') {
    [stepStart, troubleStart] = [now, now];
  } else {
    const { reason, patienceMs } = outcome;
    if (patienceMs === undefined) troubleStart = now;
    if (now - stepStart >= stepLimitMs || now - troubleStart >= (patienceMs ?? stepLimitMs)) {
      console.error(`The rollout has stopped after ${Math.round((now - stepStart) / 1000)} s of waiting: ${reason}`);
      console.error('No further member is replaced. Run "helm rollback", or remove the cause and run "helm upgrade".');
      process.exit(1);
    }
    // If Helm gives up first, this line tells the user why.
    if (reason !== lastReason) console.log(`Waiting: ${reason}`);
    lastReason = reason;
  }
  await sleep(pollMs);
}
console.log('All members are ready, and run this release.');
