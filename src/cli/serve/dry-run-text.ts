import type { AgentConfig } from '../../agent/config/agent-config.ts';
import { dryRunReport, type ServiceRow } from '../../agent/config/dry-run.ts';
import { type Column, printable, renderTable } from '../terminal/output.ts';

const columns: readonly Column<ServiceRow>[] = [
  { title: 'SERVICE', value: ({ name }) => name },
  { title: 'ID', value: ({ id }) => id },
  { title: 'FILE', value: ({ file }) => file },
  { title: 'CHECKS', value: ({ checks }) => checks.join(', ') || 'none' },
];

/** Returns the report of the agent's `--dry-run`, which ends with a line break. */
export function dryRunText(config: AgentConfig): string {
  const { heading, services, lines } = dryRunReport(config);
  const table = services.length > 0 ? [renderTable(columns, services)] : [];
  return `${[printable(heading), ...table, ...lines.map(printable)].join('\n')}\n`;
}
