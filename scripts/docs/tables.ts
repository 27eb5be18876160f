import { EventEmitter } from 'node:events';
import { readFileSync } from 'node:fs';
import { status as grpcStatus } from '@grpc/grpc-js';
import type { Command } from 'commander';
import { parse } from 'yaml';
import { errorTable } from '../../src/api/error-table.ts';
import { memberGauges } from '../../src/api/metrics/member-gauges.ts';
import { PrometheusMetrics } from '../../src/api/metrics/metrics.ts';
import { type Endpoint, groups } from '../../src/api/rest/contract/endpoint.ts';
import * as lockOperations from '../../src/api/rest/contract/lock-operations.ts';
import * as otherOperations from '../../src/api/rest/contract/other-operations.ts';
import * as readOperations from '../../src/api/rest/contract/read-operations.ts';
import * as sourceOperations from '../../src/api/rest/contract/source-operations.ts';
import * as tokenOperations from '../../src/api/rest/contract/token-operations.ts';
import * as writeOperations from '../../src/api/rest/contract/write-operations.ts';
import { createProgram } from '../../src/cli/program.ts';
import { type OptionSpec, optionTable, variableOf } from '../../src/config/option-table.ts';
import { RegistryError } from '../../src/model/errors.ts';
import { featureLevels, firstLevel } from '../../src/registry/levels.ts';
import { limitsTable } from './limits.ts';
import { markdownTable } from './markdown.ts';
import { trafficTable } from './traffic.ts';

/** The reference tables of the manual, by the names of their blocks. */
export async function referenceTables(): Promise<Readonly<Record<string, string>>> {
  return {
    options: options(),
    commands: await commands(),
    routes: routes(),
    errors: errors(),
    metrics: metrics(),
    alerts: alerts(),
    limits: limitsTable(),
    traffic: trafficTable(),
    levels: markdownTable([['level', 'adds'], ...featureLevels.map((text, i) => [String(firstLevel + i), text])]),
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

async function commands(): Promise<string> {
  const ignore = (): void => {};
  const output = { write: ignore, writeError: ignore, watchReader: ignore, colour: false, isTerminal: false };
  const program = await createProgram({ ...output, readInput: () => new Uint8Array(), signals: new EventEmitter() });
  const rowsOf = (command: Command, parents: readonly string[]): string[][] => {
    const words = [...parents, command.name()];
    if (command.commands.length > 0) return command.commands.flatMap((each) => rowsOf(each, words));
    const parameters = command.registeredArguments.map((each) => {
      const name = each.name() + (each.variadic ? '…' : '');
      return each.required ? name : `[${name}]`;
    });
    return [[code([...words, ...parameters].join(' ')), command.summary() || command.description()]];
  };
  const groupOf = (command: Command): string => command.helpGroup().replace(/:$/, '');
  const tables = [...new Set(program.commands.map(groupOf))].map((group) => {
    const rows = program.commands.filter((each) => groupOf(each) === group).flatMap((each) => rowsOf(each, []));
    return `### ${group}\n\n${markdownTable([['command', 'purpose'], ...rows])}`;
  });
  return tables.join('\n\n');
}

function routes(): string {
  const operations: Endpoint[] = Object.values({
    ...writeOperations,
    ...readOperations,
    ...otherOperations,
    ...tokenOperations,
    ...lockOperations,
    ...sourceOperations,
  });
  const isForOperators = ({ right }: { readonly right: string }) => right === 'admin' || right === 'backup';
  const rows = Object.keys(groups)
    .flatMap((group) => operations.filter((operation) => operation.group === group))
    .sort((a, b) => Number(isForOperators(a.operation)) - Number(isForOperators(b.operation)))
    .map(({ method, prefixes, path, summary, operation: { right } }) => [
      code(`${method} ${prefixes[0]}${path}`),
      summary,
      right === 'none' || right === 'read' ? '' : right,
    ]);
  return markdownTable([['request', 'purpose', 'token'], ...rows]);
}

function errors(): string {
  const rows = Object.entries(errorTable)
    .sort(([, a], [, b]) => a.http - b.http)
    .map(([error, { http, grpc }]) => [code(error), String(http), code(grpcStatus[grpc])]);
  return markdownTable([['`error`', 'HTTP', 'gRPC'], ...rows]);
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

interface AlertRule {
  readonly alert: string;
  readonly for?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string };
}

function alerts(): string {
  const file = new URL('../../docs/monitoring/alerts.yml', import.meta.url);
  const parsed = parse(readFileSync(file, 'utf8')) as { readonly groups: { readonly rules: AlertRule[] }[] };
  const rows = parsed.groups
    .flatMap(({ rules }) => rules)
    .map((rule) => [
      code(rule.alert),
      rule.labels.severity,
      rule.for ?? '',
      rule.annotations.summary.replaceAll('{{ $labels.instance }}', 'MEMBER').replaceAll(/\{\{.*?\}\}B?/g, 'N'),
    ]);
  return markdownTable([['alert', 'severity', 'after', 'summary'], ...rows]);
}
