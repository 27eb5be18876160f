import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { errorText } from '../../shared/base/text/error-text.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { accessInKubeconfig, type ClusterAccess, invalid, readSavedFile } from './kubeconfig.ts';

export interface AccessFlags {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
}

export interface AccessSources {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly home: string;
  /** Kubernetes mounts the token and the CA of a pod's service account in this directory. */
  readonly accountDirectory: string;
}

const ofProcess = (): AccessSources => ({
  env: process.env,
  home: homedir(),
  accountDirectory: '/var/run/secrets/kubernetes.io/serviceaccount',
});

/**
 * Finds the cluster as kubectl does: in `--kubeconfig`, `KUBECONFIG`, `~/.kube/config`, or the pod's service account.
 * @throws OriginError with the cause and the fix
 */
export function findCluster(flags: AccessFlags, surroundings: AccessSources = ofProcess()): ClusterAccess {
  const files = kubeconfigFiles(flags, surroundings);
  const access = files.length > 0 ? accessInKubeconfig(files, flags.context) : accessOfPod(flags, surroundings);
  const { token = '', cert, key } = access.credentials();
  if (!/^[!-~]*$/.test(token)) {
    throw invalid(`the token in ${access.description} has spaces or special characters`, 'write only the token itself');
  }
  try {
    createSecureContext({ cert, key });
    originOf(access);
  } catch (error) {
    throw invalid(
      `a certificate or key in ${access.description} cannot be used: ${errorText(error)}`,
      'check that each is complete, and that the key belongs to the client certificate and has no passphrase',
    );
  }
  return access;
}

/**
 * Returns what identifies the cluster: the fingerprint of its CA, which is the same inside and outside the cluster. An
 * API server with a public certificate has no CA of its own, and is identified by its URL.
 */
export function originOf({ ca, server }: ClusterAccess): string {
  if (ca === undefined) return server;
  return `sha256:${new X509Certificate(ca).fingerprint256.replaceAll(':', '').toLowerCase()}`;
}

function kubeconfigFiles({ kubeconfig }: AccessFlags, { env, home }: AccessSources): string[] {
  if (kubeconfig !== undefined) return [kubeconfig];
  const listed = (env.KUBECONFIG ?? '').split(delimiter).filter((file) => file !== '');
  if (listed.length === 0) return [join(home, '.kube', 'config')].filter((file) => existsSync(file));
  // Like kubectl, the sync skips missing files. If all are missing, reading the first one reports the error.
  const existing = listed.filter((file) => existsSync(file));
  return existing.length > 0 ? existing : listed;
}

function accessOfPod({ context }: AccessFlags, { env, accountDirectory }: AccessSources): ClusterAccess {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = env;
  if (!host || context !== undefined) {
    throw invalid(
      `found no kubeconfig, ${host ? 'which --context needs' : 'and this process does not run in a pod'}`,
      'give the file with --kubeconfig or KUBECONFIG',
    );
  }
  const tokenFile = join(accountDirectory, 'token');
  if (!existsSync(tokenFile)) {
    throw invalid(
      `the pod has no token of a service account in ${accountDirectory}`,
      'set automountServiceAccountToken to true in the pod, or give --kubeconfig',
    );
  }
  return {
    server: `https://${endpointText({ host, port: Number(port) })}`,
    ca: readSavedFile(join(accountDirectory, 'ca.crt'), "the cluster's CA"),
    description: "the pod's service account",
    credentials: () => ({ token: readSavedFile(tokenFile, "the service account's token").trim() }),
  };
}
