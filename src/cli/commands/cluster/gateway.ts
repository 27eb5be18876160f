import { type Command, Option } from 'commander';
import type { Logger } from 'pino';
import type { ZodType } from 'zod';
import { createLogger } from '../../../server/config/logger.ts';
import { hostNames, isHostAndPort, listenHost, oneOf, port } from '../../../server/config/option-schemas.ts';
import { variableOf } from '../../../server/config/option-table.ts';
import type { GatewayOptions, RunningGateway } from '../../../server/serve-gateway.ts';
import { version } from '../../../shared/base/runtime/version.ts';
import { adviseOnBrackets } from '../../../shared/base/text/brackets.ts';
import { endpointText } from '../../../shared/replicated/endpoints.ts';
import { caOption } from '../../options/connection-flags.ts';
import { readCa } from '../../options/connection-options.ts';
import { availableHost } from '../../serve/ports.ts';
import { explainStartFailure } from '../../serve/start-failure.ts';
import { CommandError, exitCodes, usageError } from '../../terminal/exit-codes.ts';
import { watchStopSignals, within } from '../../terminal/stop-signals.ts';

interface GatewayFlags {
  readonly endpoints?: string;
  readonly host: string;
  readonly port: string;
  readonly xdsPort?: string;
  readonly allowedHosts: string;
  readonly logLevel: string;
  readonly ca?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

/** Time limit for requests in progress when the gateway stops. */
const shutdownGraceMs = 10_000;

const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

export function addGatewayCommand(program: Command): void {
  program
    .command('gateway')
    .description(
      'Runs a REST proxy in front of a cluster, for example next to your services. It stores no data. The members check tokens.',
    )
    .addOption(new Option('--endpoints <HOST:PORT,…>', 'gRPC addresses of the members').env('MANIFEST_ENDPOINTS'))
    .option('--host <ADDRESS>', 'address to listen on; 0.0.0.0 accepts connections from other machines', '127.0.0.1')
    .option('--port <PORT>', 'REST port for clients', '8500')
    .option('--xds-port <PORT>', 'also serve xDS to gRPC clients on this port, such as 8702')
    .addOption(
      new Option('--allowed-hosts <NAME,…>', 'other host names under which browsers reach the gateway')
        .env(variableOf('allowed-hosts'))
        .default('', 'localhost and IP addresses'),
    )
    .addOption(caOption('CA of the members, if they use TLS'))
    .option(
      '--tls-cert <FILE>',
      'TLS certificate that the gateway shows to its clients; reloaded when the file changes',
    )
    .option('--tls-key <FILE>', 'private key of --tls-cert')
    .option('--log-level <LEVEL>', 'trace, debug, info, warn, error, fatal or silent', 'info')
    .addHelpText(
      'after',
      `
Examples:
  $ chora-manifest gateway --endpoints 10.0.0.1:8502,10.0.0.2:8502,10.0.0.3:8502
  $ chora-manifest gateway --endpoints localhost:8502,localhost:8512,localhost:8522 --port 8700
  $ chora-manifest gateway --endpoints 10.0.0.1:8502,10.0.0.2:8502,10.0.0.3:8502 --ca ca.pem --xds-port 8702

Exit codes:
  0 stopped   1 could not start, or failed   2 invalid options`,
    )
    .action((flags: GatewayFlags) => gateway(gatewayOptionsFrom(flags)));
}

/** @throws CommandError that lists all problems */
export function gatewayOptionsFrom(flags: GatewayFlags): GatewayOptions {
  const problems: string[] = [];
  const endpoints = (flags.endpoints ?? '').split(',').flatMap((endpoint) => endpoint.trim() || []);
  if (endpoints.length === 0) {
    problems.push('--endpoints (or MANIFEST_ENDPOINTS): name at least one member, such as "10.0.0.1:8502"');
  }
  for (const endpoint of endpoints) {
    if (!isHostAndPort(endpoint))
      problems.push(
        `--endpoints: "${endpoint}" must be HOST:PORT, such as "10.0.0.1:8502"${adviseOnBrackets(endpoint)}`,
      );
  }
  const parse = <T>(what: string, schema: ZodType<T>, text: string) => {
    const { data, error } = schema.safeParse(text);
    if (error) problems.push(`${what}: ${error.issues[0]?.message}`);
    return data as T;
  };
  const options = {
    endpoints,
    host: parse(`--host "${flags.host}"`, listenHost, flags.host),
    port: parse(`--port "${flags.port}"`, port, flags.port),
    xdsPort: flags.xdsPort === undefined ? undefined : parse(`--xds-port "${flags.xdsPort}"`, port, flags.xdsPort),
    allowedHosts: parse('--allowed-hosts', hostNames, flags.allowedHosts),
    logLevel: parse(`--log-level "${flags.logLevel}"`, oneOf(logLevels), flags.logLevel),
  };
  if (options.xdsPort !== undefined && options.xdsPort === options.port) {
    problems.push('--xds-port: must differ from --port, which serves REST');
  }
  const { tlsCert, tlsKey } = flags;
  if (!tlsCert !== !tlsKey) problems.push('--tls-cert and --tls-key: give both the certificate and its key');
  if (problems.length > 0) throw usageError(`invalid options:\n  ${problems.join('\n  ')}`);
  return { ...options, ca: readCa(flags), tlsCert, tlsKey };
}

async function gateway(options: GatewayOptions): Promise<void> {
  const { endpoints, host, port: restPort, logLevel } = options;
  const address = endpointText({ host, port: restPort });
  const logger = createLogger(logLevel, { gateway: address });
  logger.info({ version, pid: process.pid, endpoints }, 'starting');
  const signals = watchStopSignals();
  void signals.again.then(() => process.exit(exitCodes.failure));
  const running = await start(options, logger);
  const xds = options.xdsPort === undefined ? undefined : endpointText({ host, port: options.xdsPort });
  logger.info({ rest: `${options.tlsCert ? 'https' : 'http'}://${address}`, xds }, 'serving');

  logger.info({ reason: await signals.first }, 'stopping; a second signal ends the process at once');
  const inTime = await within(running.stop(), shutdownGraceMs);
  if (!inTime) throw new CommandError(`some requests did not finish within ${shutdownGraceMs / 1_000} s`);
  logger.info('stopped');
}

async function start(options: GatewayOptions, logger: Logger): Promise<RunningGateway> {
  const { serveGateway } = await import('../../../server/serve-gateway.ts');
  try {
    return await serveGateway({ ...options, host: await availableHost(options.host) }, logger);
  } catch (error) {
    const xds = options.xdsPort === undefined ? [] : [{ port: options.xdsPort, option: '--xds-port' }];
    throw explainStartFailure(error, [{ port: options.port, option: '--port' }, ...xds], options.host);
  }
}
