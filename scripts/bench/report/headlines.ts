import type { Results } from '../results.ts';
import { batchSize } from '../workloads.ts';

const missing = '(not measured)';

/** The figures of the README. */
export function headlines({ scenarios, machine, versions }: Results): string {
  /** From the first row of the system that has this operation. */
  const figure = (scenario: string, system: string, operation: string, key: string, digits = 0): string => {
    const rows = scenarios.find(({ name }) => name === scenario)?.measured?.rows;
    const value = rows?.find((row) => row.system.startsWith(system) && row.operation === operation)?.values[key];
    return typeof value === 'number' ? value.toLocaleString('en-US', { maximumFractionDigits: digits }) : missing;
  };
  const ratio = (scenario: string, operation: string, digits = 1) =>
    figure(scenario, 'manifest', operation, 'ratio', digits);
  return [
    `- **Failover:** writes wait ${figure('leader-killed', 'manifest', 'register, gRPC', 'medianMs')} ms when the leader's process dies. With etcd, they wait ${figure('leader-killed', 'etcd', 'put', 'medianMs')} ms.`,
    `- **Linearizable lookups** reach ${ratio('lookups', 'REST')} times etcd's rate over REST, and ${ratio('lookups', 'gRPC')} times over gRPC.`,
    `- **Heartbeats** are replicated and synced, and etcd's keep-alives are not. Single ones reach ${ratio('heartbeats', 'one a message', 2)} times etcd's rate, and batches of ${batchSize} reach ${ratio('heartbeats', `${batchSize} a message`)} times.`,
    `- **Registrations:** ${figure('registrations', 'manifest', 'gRPC', 'operationsPerSecond')} a second, which is ${ratio('registrations', 'gRPC', 2)} times the rate of etcd's puts.`,
    '',
    `Three members and the load shared one machine with ${machine.cores} cores. etcd: ${versions.etcd ?? 'not installed'}.`,
  ].join('\n');
}
