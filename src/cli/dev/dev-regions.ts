/** Plans `dev --regions N`: one cluster for each region, and in each region a sync for every other region. */

import { join } from 'node:path';
import type { MemberOptions } from '../../server/config/options.ts';
import { anonymousOf, schemeOf } from '../../server/config/security.ts';
import { usageError } from '../terminal/exit-codes.ts';
import { type PlannedMember, type PlannedProcess, planCluster, restUrlOf } from './dev-plan.ts';

const regionNames = ['eu', 'us', 'asia'] as const;

/** Distance between the first REST ports of two regions. It leaves room for the DNS ports of seven members. */
const regionPortStep = 1_000;

export interface PlannedRegion {
  /** The name is `null` for a single cluster, whose members keep their own `--datacenter`. */
  readonly name: string | null;
  readonly directory: string;
  readonly members: readonly PlannedMember[];
}

/** @throws CommandError unless `text` is a number of regions that `dev` has names for */
export function parseRegionCount(text: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count <= regionNames.length) return count;
  throw usageError(`--regions must be from 1 to ${regionNames.length}, not "${text}"`);
}

/** Returns how far the ports of the last region are above those of the first region. */
export const portsAboveFor = (regionCount: number): number => regionPortStep * (regionCount - 1);

export function planRegions(
  regionCount: number,
  memberCount: number,
  basePort: number,
  dataDirectory: string,
): readonly PlannedRegion[] {
  if (regionCount === 1) {
    return [{ name: null, directory: dataDirectory, members: planCluster(memberCount, basePort, dataDirectory) }];
  }
  return regionNames.slice(0, regionCount).map((name, at) => {
    const directory = join(dataDirectory, name);
    const members = planCluster(memberCount, basePort + regionPortStep * at, directory).map((member) => ({
      ...member,
      serveArguments: [...member.serveArguments, '--datacenter', name],
    }));
    return { name, directory, members };
  });
}

export function planFollowers(regions: readonly PlannedRegion[]): readonly PlannedProcess[] {
  const urlsOf = ({ members }: PlannedRegion) => members.map(restUrlOf).join(',');
  return regions.flatMap((region) =>
    regions
      .filter((other) => other !== region)
      .map((other) => ({
        id: `${region.name}: the sync of ${other.name}`,
        logFile: join(region.directory, `follower-${other.name}.log`),
        commandLine: ['sync', 'manifest', urlsOf(other), '--url', urlsOf(region)],
      })),
  );
}

/** @throws CommandError if the members would require TLS or a token, because `dev` gives its syncs no credentials */
export function refuseSecuredRegions(shared: MemberOptions): void {
  if (schemeOf(shared) === 'http' && anonymousOf(shared) === 'write') return;
  throw usageError(
    '--regions cannot start clusters that require TLS or a token',
    'unset MANIFEST_SECURE and the other variables for TLS and tokens, or connect two secured clusters as docs/regions.md describes',
  );
}

/** Returns the commands that show a failover from the first region to the second region. */
export function renderFailoverSteps(regions: readonly PlannedRegion[], hasKeys: boolean): string {
  const [near, far] = regions.map(({ name, members }) => ({ name, url: members.map(restUrlOf)[0] }));
  if (!near || !far) throw new RangeError('A failover needs two regions.');
  const register = ({ name, url }: typeof near, port: number) =>
    `npx chora-manifest register hello --id ${name}1 --version 1.0.0 --interface REST=http://localhost:${port} --permanent --url ${url}`;
  const lookUp = `npx chora-manifest get hello --datacenter nearest --url ${near.url}`;
  const killKey = regions.some(({ members }) => members.length > 1) ? `k to kill the leader of ${near.name}, ` : '';
  return `
Open ${near.url} (${near.name}) or ${far.url} (${far.name}) in a browser, or try a failover in another terminal.

Register a service in both regions. A lookup in ${near.name} finds the local instance:
  ${register(near, 9000)}
  ${register(far, 9001)}
  ${lookUp}

Remove the local instance. The same lookup now finds the copy from ${far.name}:
  npx chora-manifest deregister hello ${near.name}1 --url ${near.url}
  ${lookUp}

${hasKeys ? `Press ${killKey}q to stop.` : 'Press Ctrl+C to stop.'} The data is kept.

`;
}
