import { getHeapStatistics } from 'node:v8';
import { isUntrusted } from '../../../client/calls/call-errors.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { datacenterKeywords, defaultDistance, maxDistance } from '../../../shared/replicated/datacenters.ts';
import { environmentProblem, parseEnvironment } from '../../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import { nameQuestion } from '../../../shared/replicated/validation/meant-name.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';
import { OriginError } from '../../../sync/origin-error.ts';
import { typicalCopyBytes } from '../../../sync/regions/copies.ts';
import { regionErrorOf } from '../../../sync/regions/region-errors.ts';
import { defaultUnknownAfter, RegionFollower, regionSourceKind } from '../../../sync/regions/region-follower.ts';
import { collect, once, parseDurationMs, parseWholeNumber, withoutCommas } from '../../options/flag-values.ts';
import { checkRegions, connectToRegion, deriveSourceName, type PeerRegionFlags } from '../../sync/peer-region.ts';
import { addSyncOptions, runSync, type SyncFlags } from '../../sync/run-sync.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { commandErrorOf, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';

interface RegionFlags extends Omit<SyncFlags, 'source'>, PeerRegionFlags {
  readonly source?: string;
  readonly distance: string;
  readonly service?: readonly string[];
  readonly environment?: string;
  readonly maxInstances?: string;
}

/** The program itself and its buffers need this much of the heap. */
const programBytes = 96 * 1024 * 1024;

export function addRegionSync(sync: CommandWithHelp, io: CommandIo): void {
  const command = sync
    .command('manifest')
    .argument('<URLS>', 'REST addresses of members of the peer region, separated by commas')
    .summary('keep a copy of the instances of another region')
    .description(
      'Follows the cluster of another region, and keeps a copy of its instances in this registry. Only reads with the ' +
        'filter datacenter return the copies. The command changes nothing in the peer region. --url, --ca and the ' +
        'token apply only to this registry.',
    )
    .option('--distance <N>', `from 1 to ${maxDistance}; "nearest" prefers the lowest`, String(defaultDistance))
    .option('--from-ca <FILE>', 'file with the CA of the peer region', once)
    .option('--from-token-file <FILE>', 'file with a token that may read the peer region', once)
    .option('--service <NAME>', 'copy only this service; can be repeated', collect)
    .option('--environment <NAME>', 'copy only instances with this environment, such as production', once)
    .option('--max-instances <N>', 'copy at most this many instances (default: as many as fit the heap)', once);
  const sourceHelp = "name of the peer region in this registry (default: the peer region's --datacenter)";
  addSyncOptions(command, { sourceHelp, unknownAfter: `${defaultUnknownAfter}s` })
    .addExamples(`
  $ chora-manifest sync manifest http://us-1.internal:8500,http://us-2.internal:8500 --source us
  $ chora-manifest sync manifest https://us-1.internal:8500 --source us --from-ca us.pem --from-token-file us.token
`)
    .action((urls: string, flags: RegionFlags) => syncRegion(urls, flags, io));
}

async function syncRegion(urls: string, flags: RegionFlags, io: CommandIo): Promise<void> {
  const options = {
    ...limitsOf(flags),
    distance: parseDistance(flags),
    services: parseServices(flags),
    environment: environmentIn(flags),
  };
  if (flags.source !== undefined && datacenterKeywords.includes(flags.source)) {
    const message = `--source cannot be "${flags.source}", because the filter datacenter gives that word another meaning`;
    throw usageError(message);
  }
  const region = await connectToRegion(urls, flags, parseDurationMs(flags.timeout, '--timeout'));
  try {
    const source = flags.source ?? deriveSourceName(await region.status().catch(throwWithoutName));
    await runSync({ ...flags, source }, io, regionSourceKind, ({ client, signal }, { unknown_after }) => {
      const accept = async (status: ClusterStatus) => {
        const local = await client.calls.status({ signal }).catch((error: unknown) => throwLocal(error, flags.url));
        checkRegions(local, status);
      };
      return new RegionFollower(region, { name: source, unknown_after, ...options, accept });
    });
  } finally {
    region.close();
  }
}

function throwWithoutName(error: unknown): never {
  if (!(error instanceof RegistryError)) throw error;
  const converted = regionErrorOf(error);
  if (!converted.canPass) throw converted;
  const hint = 'pass --source with the name of the peer region, so that the sync can start and wait for it';
  throw new OriginError(converted.message, converted.failure, hint);
}

/** The sync would take an error of the local registry for one of the peer region. */
function throwLocal(error: unknown, url: string): never {
  if (!(error instanceof RegistryError)) throw error;
  if (!error.retryable || isUntrusted(error)) throw commandErrorOf(error, url, true);
  throw new RegistryError(error.code, `The local registry is not available. ${error.message}`);
}

/** The copies get a third of the heap, because the sync has them twice while it reads the whole state again. */
function limitsOf({ maxInstances }: RegionFlags): { readonly maxInstances: number; readonly maxBytes: number } {
  const heapBytes = getHeapStatistics().heap_size_limit;
  const maxBytes = Math.max(heapBytes - programBytes, heapBytes / 8) / 3;
  const fitting = Math.floor(maxBytes / typicalCopyBytes);
  return {
    maxBytes,
    maxInstances: maxInstances === undefined ? fitting : parseWholeNumber(maxInstances, '--max-instances', 1),
  };
}

function parseDistance({ distance }: RegionFlags): number {
  const number = /^\d+$/.test(distance) ? Number(distance) : 0;
  if (number >= 1 && number <= maxDistance) return number;
  throw usageError(`--distance must be a whole number from 1 to ${maxDistance}, not "${distance}"`);
}

function environmentIn({ environment }: RegionFlags): string | undefined {
  const spelled = parseEnvironment(environment);
  if (environment === undefined || spelled) return spelled;
  throw usageError(`--environment ${environmentProblem(environment)}`);
}

function parseServices({ service }: RegionFlags): readonly string[] | undefined {
  const names = withoutCommas(service, '--service');
  const wrong = names?.find((name) => name === membersService || !serviceName.safeParse(name).success);
  if (wrong === undefined) return names && [...new Set(names)];
  const question = nameQuestion(wrong);
  throw usageError(
    `--service must name one of your services, such as billing, not "${wrong}"${question && `.${question}`}`,
  );
}
