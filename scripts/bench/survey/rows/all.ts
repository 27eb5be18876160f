import type { Fleet } from '../fleet.ts';
import type { Row, TableOf } from '../row.ts';
import { agentRows } from './agent.ts';
import { commandRows } from './commands.ts';
import { consulRows } from './consul.ts';
import { dnsRows } from './dns.ts';
import { grpcRows, xdsRows } from './grpc.ts';
import { mcpRows } from './mcp.ts';
import { pythonRows } from './python.ts';
import { restRows } from './rest.ts';
import { typescriptRows, uiRows } from './typescript.ts';

export const tables = {
  consul: consulRows,
  rest: restRows,
  dns: dnsRows,
  grpc: grpcRows,
  xds: xdsRows,
  mcp: mcpRows,
  ui: uiRows,
  typescript: typescriptRows,
  python: pythonRows,
  agent: agentRows,
  command: commandRows,
} as const satisfies Readonly<Record<string, TableOf>>;

/** Returns the rows with their names. The reads come first, so that they find the registry as it was seeded. */
export function rowsOf(fleet: Fleet): readonly [string, Row][] {
  const rows = Object.entries(tables).flatMap(([api, tableOf]) =>
    Object.entries(tableOf(fleet)).flatMap(([key, row]): [string, Row][] =>
      typeof row === 'string' ? [] : [[`${api} ${key}`, row]],
    ),
  );
  return rows.sort(([, a], [, b]) => Number(a.kind !== 'read') - Number(b.kind !== 'read'));
}
