/** Starts a build's gateway or host agent in front of its secured member. Each runs until the test ends. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';
import { startProgram, temporaryDirectory } from '../programs/program.ts';
import { programOf } from '../released-packages/packages.ts';
import { connect, type Side } from './side.ts';
import { http } from './steps.ts';

const agentNode = 'own-host';

/** Waits until a read through the front returns a body. */
async function waitForRead(side: Side, path: string): Promise<void> {
  const read = async () => {
    const { status, body } = await http(`GET ${path}`).send(side);
    return (status === 200 && body) || undefined;
  };
  await waitFor(read, { everyMs: 100, what: `${path} at ${side.entrance.url}` });
}

/** The gateway gets the requests of HTTP and xDS. It serves neither gRPC nor DNS, so those still go to the member. */
export async function startGateway(side: Side): Promise<Side> {
  const { root, member, ports, caFile } = side;
  const flags = ['--port', `${ports.front}`, '--xds-port', `${ports.frontXds}`];
  const env = { ...noInstallation, MANIFEST_ENDPOINTS: `127.0.0.1:${ports.grpc}`, MANIFEST_CA_FILE: caFile };
  startProgram(process.execPath, [programOf(root), 'gateway', ...flags], { env });
  const entrance = { ...member, url: `http://127.0.0.1:${ports.front}` };
  await waitForRead({ ...side, entrance }, '/services');
  const connectXds = async () => {
    const session = connect(`http://127.0.0.1:${ports.frontXds}`);
    await once(session, 'connect');
    return session;
  };
  const xds = await waitFor(connectXds, { what: "the gateway's port for xDS" });
  return { ...side, entrance: { ...entrance, xds } };
}

/** The agent has the token of its node, and gets the requests of HTTP and DNS. */
export async function startAgent(side: Side, variables: Readonly<Record<string, string>> = {}): Promise<Side> {
  const { root, member, ports, caFile } = side;
  const rights = { name: 'agent', node: agentNode, write: ['*'], write_keys: ['app/'] };
  const { token } = (await http('POST /tokens', rights).send(side)).body;
  const settings = {
    node_name: agentNode,
    advertise_addr: '127.0.0.7',
    ports: { http: ports.front, dns: ports.frontDns },
  };
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'agent.json'), JSON.stringify(settings));
  writeFileSync(join(cwd, 'token'), token);
  const flags = ['--config-file', 'agent.json', '--token-file', 'token', '--data-dir', 'data'];
  const env = { ...noInstallation, MANIFEST_URL: member.url, MANIFEST_CA_FILE: caFile, ...variables };
  startProgram(process.execPath, [programOf(root), 'agent', ...flags], { cwd, env });
  const fronted = { ...side, entrance: { ...member, url: `http://127.0.0.1:${ports.front}`, dnsPort: ports.frontDns } };
  await waitForRead(fronted, `/catalog/node/${agentNode}`);
  return fronted;
}
