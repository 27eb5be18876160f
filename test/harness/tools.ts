import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/**
 * Debian has no Consul, Traefik, Vault, grpcurl, Helm, current Compose or Kubernetes server, its nginx cannot use SRV
 * records, and its Prometheus lacks `consul_sd`.
 */
const fromCondaForge = [
  ...['consul', 'traefik', 'prometheus', 'nginx', 'vault', 'grpcurl'],
  ...['kube-apiserver', 'kube-controller-manager', 'kubectl', 'helm', 'docker-compose'],
];

/**
 * The path of a program that a test runs against the registry; empty if it is not installed, and the test is skipped then.
 * `TEST_TOOLS` names the directory with those of conda-forge (test/README.md).
 */
export function toolPath(name: string): string {
  const { TEST_TOOLS, PATH = '' } = process.env;
  const ofConda = TEST_TOOLS ? [TEST_TOOLS] : [];
  const directories = fromCondaForge.includes(name) ? ofConda : [...PATH.split(delimiter), '/usr/sbin'];
  return directories.map((directory) => join(directory, name)).find((path) => existsSync(path)) ?? '';
}
