import { onTestFinished } from 'vitest';
import type { SourceInstance } from '../../../../src/shared/replicated/sources/sources.ts';
import { startMember } from './dns-member.ts';

/** A member of the region `dc1` with empty copies of the regions `us` and `asia`, of which `us` is nearer. */
export async function startWithRegions(flags: Record<string, string> = {}) {
  const running = await startMember(undefined, undefined, flags);
  onTestFinished(() => running.stop());
  const { sources } = running.member;
  const open = async (name: string, distance: number) =>
    (await sources.open({ name, kind: 'manifest', holder_id: 'the-follower-of-this-test', remote: true, distance }))
      .lease_id;
  const leases = { us: await open('us', 10), asia: await open('asia', 20) };
  const change = async (name: keyof typeof leases, items: object) => {
    const { refused } = await sources.change({ name, lease_id: leases[name], in_sync: true, ...items });
    if (refused.length > 0) throw new Error(refused[0]?.message);
  };
  return {
    ...running,
    async setDistance(region: keyof typeof leases, distance: number) {
      leases[region] = await open(region, distance);
    },
    /** Puts a copy with the id `REGION-ID`. */
    copy(region: keyof typeof leases, name: string, id: string, address: string, more: Partial<SourceInstance> = {}) {
      const interfaces = { REST: `http://${address}`, gRPC: address };
      return change(region, { put: [{ name, id: `${region}-${id}`, version: '1.0.0', interfaces, ...more }] });
    },
    removeCopy: (region: keyof typeof leases, name: string, id: string) =>
      change(region, { remove: [{ name, id: `${region}-${id}` }] }),
  };
}
