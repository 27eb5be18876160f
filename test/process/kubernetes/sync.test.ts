import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ApiServer, isKubernetesMissing, startTimeoutMs } from './api-server.ts';

describe.skipIf(isKubernetesMissing())('with a real API server', () => {
  let kubernetes: ApiServer;
  beforeAll(async () => {
    kubernetes = await ApiServer.start();
  }, startTimeoutMs);
  afterAll(() => kubernetes?.stop());

  test('a service account has no permissions until a role grants them', async () => {
    await kubernetes.createNamespace('bare');
    const kubeconfig = kubernetes.kubeconfigWith(await kubernetes.tokenOf('bare', 'default'));
    expect(() => kubernetes.kubectl(['--kubeconfig', kubeconfig, 'get', 'services'])).toThrow('forbidden');
  });
});
