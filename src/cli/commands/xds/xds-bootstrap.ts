import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { Option } from 'commander';
import { bearerToken } from '../../../client/calls/token.ts';
import { isHostAndPort } from '../../../server/config/option-schemas.ts';
import { adviseOnBrackets } from '../../../shared/base/text/brackets.ts';
import {
  addAddressOptions,
  type ConnectionFlags,
  loadToken,
  membersIn,
  readCa,
  tokenOf,
} from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import { needsToken } from '../../options/member-token.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { outputOption } from '../../terminal/output.ts';
import { buildServerUri, type ServerUri } from './server-uri.ts';

interface BootstrapFlags extends ConnectionFlags {
  readonly nodeId?: string;
  readonly region?: string;
  readonly zone?: string;
  readonly clientTokenFile?: string;
  readonly clientCa?: string;
  readonly server?: string;
  readonly gateway?: string;
}

interface Target extends ServerUri {
  readonly hasTls: boolean;
}

export function addXdsBootstrapCommand(program: CommandWithHelp, io: CommandIo): void {
  const command = program
    .command('xds-bootstrap')
    .description(
      'Prints the bootstrap file with which a gRPC client can dial xds:///NAME. Without --server or --gateway, the ' +
        'command asks the registry for the addresses of its members. Your own token is never written to the file.',
    )
    .addOption(outputOption(['json']))
    .option('--node-id <ID>', "name of the client in the list of watchers (default: this machine's name)")
    .option(
      '--region <REGION>',
      'region of the client, which then prefers the instances with that region in their metadata',
    )
    .addOption(
      new Option(
        '--zone <ZONE>',
        'zone of the client, which then prefers the instances with that zone in their metadata',
      ).env('MANIFEST_ZONE'),
    )
    .option('--client-token-file <FILE>', 'file with the token to write into the output; it needs only to read')
    .option('--client-ca <PATH>', "use TLS, with the CA at this path on the client's machine (default: --ca)")
    .option('--server <HOST:PORT>', 'one DNS name for all members, with their gRPC port')
    .addOption(
      new Option(
        '--gateway <[HOST:]PORT>',
        "--xds-port of a gateway, by default on the client's machine; only --client-ca turns on TLS for it",
      ).conflicts('server'),
    )
    .option('--timeout <TIME>', 'time limit for a response, such as 500ms or 10s', '10s');
  addAddressOptions(command, () => command.opts().gateway === undefined)
    .addExamples(`
  $ chora-manifest xds-bootstrap > xds.json
  $ chora-manifest xds-bootstrap --node-id orders-1 --region eu --server manifest.internal:8502
  $ chora-manifest xds-bootstrap --server manifest.internal:8502 --ca ca.pem --client-token-file reader.token
  $ chora-manifest xds-bootstrap --gateway 8702

Start the client with GRPC_XDS_BOOTSTRAP set to the path of the file.
`)
    .action((flags: BootstrapFlags) => printBootstrap(flags, io));
}

async function printBootstrap(flags: BootstrapFlags, io: CommandIo): Promise<void> {
  const { nodeId, region, zone, clientTokenFile } = flags;
  const token = clientTokenFile === undefined ? null : await loadToken(clientTokenFile, '--client-token-file');
  const target = givenTarget(flags) ?? (await discoveredTarget(flags, token !== null));
  const caFile = flags.clientCa || (flags.ca && resolve(flags.ca));
  const credentials = target.hasTls
    ? { type: 'tls', config: caFile ? { ca_certificate_file: caFile } : {} }
    : { type: 'insecure' };
  const bootstrap = {
    xds_servers: [target.uri, ...(target.fallbacks ?? [])].map((server_uri) => ({
      server_uri,
      channel_creds: [credentials],
      server_features: ['xds_v3'],
    })),
    node: {
      id: nodeId || hostname(),
      // The client for Node.js crashes without a locality, even if it has no region.
      locality: { ...(region && { region }), ...(zone && { zone }) },
      ...(token !== null && { metadata: { token } }),
    },
  };
  io.write(`${JSON.stringify(bootstrap, null, 2)}\n`);
  for (const hint of [...target.hints, ...(target.hasTls ? tlsHints(Boolean(caFile)) : [])]) {
    io.writeError(`hint: ${hint}\n`);
  }
}

/** Returns `null` if no flag names the server, so that the registry has to be asked. */
function givenTarget(flags: BootstrapFlags): Target | null {
  const { server, gateway, clientCa } = flags;
  if (gateway !== undefined) {
    const uri = /^\d+$/.test(gateway) ? `127.0.0.1:${gateway}` : gateway;
    if (!isAddress(uri)) throw usageError(`--gateway must be PORT or HOST:PORT, such as 8702${adviseOnBrackets(uri)}`);
    return { uri, hasTls: Boolean(clientCa), hints: [] };
  }
  if (server === undefined) return null;
  if (!isAddress(server))
    throw usageError(
      `--server must be one HOST:PORT, such as manifest.internal:8502${server.includes(',') ? '' : adviseOnBrackets(server)}`,
    );
  // The CA is read only to report a file that cannot be used.
  readCa(flags);
  return { uri: server, hasTls: usesTls(flags), hints: [] };
}

async function discoveredTarget(flags: BootstrapFlags, hasToken: boolean): Promise<Target> {
  const options = { timeoutMs: parseDurationMs(flags.timeout, '--timeout'), ca: readCa(flags) };
  const members = membersIn(flags);
  const authToken = await bearerToken(await tokenOf(flags));
  const asking = [...members.values()].map((member) => member.status({ timeoutMs: options.timeoutMs, authToken }));
  const status = await Promise.any(asking).catch(({ errors }: AggregateError) => {
    throw errors.find(({ retryable }) => !retryable) ?? errors[0];
  });
  const hasTls = usesTls(flags);
  const target = { ...(await buildServerUri(status, hasTls)), hasTls };
  if (hasToken || !(await needsToken([...members.keys()], false, options))) return target;
  const addToken =
    'This registry requires a token, and the file has none. Run "chora-manifest token create xds --read > xds.token", ' +
    'and add --client-token-file xds.token.';
  return { ...target, hints: [addToken, ...target.hints] };
}

function tlsHints(hasCaFile: boolean): readonly string[] {
  const addCa =
    'The file names no CA, so the client trusts only the CAs of its system. For the CA of a cluster with --secure, run ' +
    '"chora-manifest ca > ca.pem", and add --ca ca.pem.';
  const useGateway =
    'gRPC for Node.js and old releases for Python and C++ cannot use this TLS. Use --gateway for them.';
  return hasCaFile ? [useGateway] : [addCa, useGateway];
}

/** `--ca` needs no test of its own, because it changes the default URL to https. */
const usesTls = ({ url, clientCa }: BootstrapFlags): boolean => Boolean(clientCa) || /https:/i.test(url);

const isAddress = (text: string): boolean => isHostAndPort(text) && !/[,/]/.test(text);
