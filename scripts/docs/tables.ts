import { status as grpcStatus } from '@grpc/grpc-js';
import { errorTable } from '../../src/server/api/error-table.ts';
import { memberGauges } from '../../src/server/api/metrics/member-gauges.ts';
import { PrometheusMetrics } from '../../src/server/api/metrics/metrics.ts';
import { serviceGauges } from '../../src/server/api/metrics/service-metrics.ts';
import { type OptionSpec, optionTable, variableOf } from '../../src/server/config/option-table.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import { commandReference } from './commands.ts';
import { limitsTable } from './limits.ts';
import { markdownTable } from './markdown.ts';
import { trafficTable } from './traffic.ts';

/** The reference tables of the manual, by the names of their blocks. */
export function referenceTables(): Readonly<Record<string, string>> {
  return {
    options: options(),
    errors: errors(),
    metrics: metrics(),
    services: serviceMetrics(),
    limits: limitsTable(),
    traffic: trafficTable(),
    commands: commandReference(),
  };
}

const code = (text: string): string => `\`${text}\``;

const inherited: Readonly<Record<OptionSpec['inheritance'], string>> = {
  inherited: 'yes',
  invitation: 'by `join`',
  own: 'no',
};

/** One table for each section. */
function options(): string {
  const specs: readonly OptionSpec[] = optionTable;
  const rowOf = ({ name, placeholder, fallback, inheritance, description, secret }: OptionSpec): string[] => [
    code(`--${name} ${placeholder}`),
    code(variableOf(name)),
    fallback === '' ? '' : code(fallback),
    inherited[inheritance],
    `${description}${secret ? ' (secret)' : ''}`,
  ];
  const tables = [...new Set(specs.map(({ section }) => section))].map((section) => {
    const rows = specs.filter((spec) => spec.section === section).map(rowOf);
    return `### ${section}\n\n${markdownTable([['option', 'variable', 'default', 'inherited', 'description'], ...rows])}`;
  });
  return tables.join('\n\n');
}

function errors(): string {
  const rows = Object.entries(errorTable)
    .sort(([, a], [, b]) => a.http - b.http)
    .map(([error, { http, grpc }]) => [code(error), String(http), code(grpcStatus[grpc])]);
  return markdownTable([['`error`', 'HTTP', 'gRPC'], ...rows]);
}

function serviceMetrics(): string {
  const rows = serviceGauges.map(({ name, labelNames, help }) => [
    code(name),
    'gauge',
    labelNames.map(code).join(', '),
    help,
  ]);
  return markdownTable([['metric', 'type', 'labels', 'meaning'], ...rows]);
}

function metrics(): string {
  const all = new PrometheusMetrics();
  all.watchServices({ health: () => Promise.reject(new RegistryError('service_unavailable', 'No member runs.')) });
  all.watchVerdicts({ overview: () => Promise.reject(new RegistryError('service_unavailable', 'No member runs.')) });
  all.watchSources(() => []);
  all.watchMember(() => Object.fromEntries(Object.keys(memberGauges).map((name) => [name, 0])));
  const rows = all
    .describe()
    .map(({ name, type, labelNames, help }) => [code(name), type, labelNames.map(code).join(', '), help]);
  return markdownTable([['metric', 'type', 'labels', 'meaning'], ...rows]);
}
