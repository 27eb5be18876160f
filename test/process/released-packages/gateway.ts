import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { startProgram } from '../programs/program.ts';
import { until } from './load.ts';
import { programOf } from './packages.ts';

/** Starts the gateway of a build, which runs until the test ends, and returns its URL. */
export async function startGateway(
  root: string,
  endpoints: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  const [port] = await freePorts(1);
  const flags = ['--endpoints', endpoints.join(), '--port', String(port)];
  startProgram(process.execPath, [programOf(root), 'gateway', ...flags], { env });
  const url = `http://127.0.0.1:${port}`;
  await until('the gateway', async () => (await call(url, 'GET', '/readyz')).status === 200);
  return url;
}
