import { basename } from 'node:path';
import { isObject } from '../../shared/base/is-object.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { listIn, textIn } from '../../shared/consul/file-definitions.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import type { AgentConfig, Remark, ServiceDefault } from './agent-config.ts';
import { placeText } from './config-file.ts';
import { kindOfCheck } from './definitions.ts';

/** Describes a configuration for people. No text has a token, or the value of a setting that the agent does not read. */

/** A failed dry run ends with this line if only containers have problems. `setup` then goes on. */
export const startsAnywayLine = 'The agent can start despite these problems with containers.';

/** Returns whether everything in the files works with the agent. This decides the exit code of a dry run. */
export function worksCompletely(config: AgentConfig): boolean {
  return config.notSupported.length === 0 && nodeNameProblems(config).length === 0;
}

/** The name can also come from `--node` or from the host name, so its problem has no place in a file. */
function nodeNameProblems({ nodeName }: AgentConfig): readonly string[] {
  if (!isLoopback(nodeName)) return [];
  return [`The members refuse the node name "${nodeName}", which every machine has. Set node_name or --node.`];
}

export interface ServiceRow {
  readonly name: string;
  readonly id: string;
  readonly file: string;
  /** The kinds of the checks, such as `http`. */
  readonly checks: readonly string[];
}

/** The report of `--dry-run`. The command prints the services as a table between the heading and the other lines. */
export interface DryRunReport {
  readonly heading: string;
  readonly services: readonly ServiceRow[];
  readonly lines: readonly string[];
}

export function dryRunReport(config: AgentConfig): DryRunReport {
  const api = apiText(config);
  const dns = listenerText('DNS', config.dnsAddresses, config.dnsPort);
  const lines = [
    ...(config.services.length === 0 ? ['The files define no service that the agent can register.'] : []),
    ...config.checks.map(({ id, file, body }) => {
      const owner = textIn(body, 'serviceid') || 'the node';
      return `Check of ${owner}: ${id} (${kindOfCheck(body)}) in ${basename(file)}`;
    }),
    ...(config.serviceDefaults ?? []).map(defaultsLine),
    ...config.watches.map(({ path, args, file }) => `Watch: ${path} runs ${args[0]}, in ${basename(file)}`),
    ...(config.notNeeded.length > 0 ? [`Not needed: ${config.notNeeded.join(', ')}.`] : []),
    ...problemLines(config),
  ];
  const services = config.services.map(({ name, id, file, body }) => {
    return { name, id, file: basename(file), checks: listIn(body, 'checks').filter(isObject).map(kindOfCheck) };
  });
  return { heading: `node ${config.nodeName} at ${config.address}, ${api}, ${dns}`, services, lines };
}

/** Returns a line for each warning, and for each thing that does not work. A running agent logs these lines. */
export function problemLines(config: AgentConfig): readonly string[] {
  const withPlace = (remark: Remark) => `${placeText(remark)}: ${remark.text}`;
  const warnings = config.warnings.map(withPlace);
  const owners = [...config.services, ...config.checks, ...config.watches];
  if (config.tokens.default || config.tokens.agent || owners.some(({ token }) => token)) {
    warnings.push('The files have tokens. Remove each token of Consul, or replace it with a token of Manifest.');
  }
  return [
    ...warnings.map((text) => `Warning: ${text}`),
    ...[...nodeNameProblems(config), ...config.notSupported.map(withPlace)].map((text) => `Not supported: ${text}`),
  ].map(printable);
}

function apiText({ httpAddresses, httpPort, httpsAddresses, httpsPort, tls }: AgentConfig): string {
  const plain = listenerText('API', httpAddresses, httpPort);
  if (!tls) return plain;
  const secure = listenerText(tls.ca ? 'HTTPS with client certificates' : 'HTTPS', httpsAddresses, httpsPort);
  return httpPort === null ? secure : `${plain}, ${secure}`;
}

function listenerText(name: string, addresses: readonly string[], port: number | null): string {
  return port === null
    ? `no ${name}`
    : `${name} on ${formatList(addresses.map((host) => endpointText({ host, port })))}`;
}

function defaultsLine({ name, check, meta, oneIdPerAddress, hideFailed }: ServiceDefault): string {
  const parts = [
    ...(check ? [`check ${check.type}`] : []),
    ...Object.keys(meta).map((key) => `meta.${key}`),
    ...(oneIdPerAddress === undefined ? [] : [`one_id_per_address = ${oneIdPerAddress}`]),
    ...(hideFailed === undefined ? [] : [`hide_failed = ${hideFailed}`]),
  ];
  return `Defaults for ${name}: ${parts.join(', ') || 'none'}`;
}
