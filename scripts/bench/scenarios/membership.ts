import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { InvitedMember } from '../../../test/process/invited-member.ts';
import { SteadyWrites } from '../load/steady-writes.ts';
import type { Measured, Scenario } from '../scenario.ts';
import { seed } from '../seed.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import { heartbeatGrpc } from '../workloads.ts';

const full = { instances: 100_000, heartbeatsPerSecond: 1_000, loadSeconds: 320 };
const quick = { instances: 2_000, heartbeatsPerSecond: 100, loadSeconds: 0 };
const ttl = { MANIFEST_HEARTBEAT_INTERVAL: '100', MANIFEST_UNHEALTHY_AFTER: '300', MANIFEST_REMOVE_AFTER: '600' };

export const membershipScenario: Scenario = {
  name: 'membership',
  title: 'Growing from three to five members, and replacing a lost machine',
  quick: false,
  async run(stage): Promise<Measured> {
    const { instances, heartbeatsPerSecond, loadSeconds } = stage.settings.quick ? quick : full;
    const manifest = await stage.startManifest({ env: ttl });
    await seed(stage, manifest, instances);
    const lost = await manifest.leader();
    const staying = [0, 1, 2].filter((position) => position !== lost);
    const targets = manifest.grpcTargets.filter((_, position) => position !== lost);
    const everyMs = (1_000 * targets.length) / heartbeatsPerSecond;
    const heartbeats = new SteadyWrites(targets, heartbeatGrpc, everyMs, instances);
    const beganMs = performance.now();
    const measure = async (name: string, change: () => Promise<void>) => {
      const fromMs = performance.now();
      await change();
      stage.say(`  ${name}: ${((performance.now() - fromMs) / 1_000).toFixed(1)} s`);
      return { name, fromMs, untilMs: performance.now() };
    };
    const changes = [];
    try {
      changes.push(await measure('three to five members', () => grow(manifest)));
      changes.push(await measure('lost machine replaced', () => replace(manifest, lost)));
      // An instance whose heartbeats were lost is unhealthy only after its TTL.
      await sleep(Math.max(0, beganMs + loadSeconds * 1_000 - performance.now()), null, { signal: stage.signal });
    } finally {
      await heartbeats.stop();
    }
    const texts = await Promise.all(staying.map((position) => manifest.metrics(position)));
    const expired = Math.max(...texts.map((text) => sumOf(samplesOf(text, 'manifest_expiries_total'))));
    const rows = changes.map(({ name, fromMs, untilMs }) => {
      const sent = heartbeats.writes.filter(({ sentMs }) => sentMs >= fromMs && sentMs < untilMs);
      const seconds = (untilMs - fromMs) / 1_000;
      const slowestMs = sent.reduce((worst, { sentMs, answeredMs }) => Math.max(worst, answeredMs - sentMs), 0);
      const values = { seconds, perSecond: sent.length / seconds, slowestMs };
      return { case: name, system: manifest.name, operation: 'heartbeat, gRPC', values };
    });
    return {
      method: `${instances} instances with a TTL of 100/300/600 s send ${heartbeatsPerSecond} heartbeats a second through two members. Two new members join together. Then the first leader is killed, its data is deleted, and a new member replaces it. Times run from "member invite" or "member replace" until "join" reports that the change is complete. ${heartbeats.writes.length - heartbeats.acknowledged} heartbeats failed, and ${expired} instances became unhealthy.`,
      columns: [
        { key: 'seconds', title: 'duration', unit: 's' },
        { key: 'perSecond', title: 'heartbeats/s' },
        { key: 'slowestMs', title: 'slowest response', unit: 'ms' },
      ],
      rows,
    };
  },
};

async function grow({ cluster }: ManifestSystem): Promise<void> {
  const members = [await InvitedMember.start(cluster, 'invite'), await InvitedMember.start(cluster, 'invite')];
  await Promise.all(members.map((member) => member.joined()));
}

async function replace(manifest: ManifestSystem, position: number): Promise<void> {
  await manifest.killMember(position);
  rmSync(manifest.dataDirectory(position), { recursive: true });
  const old = manifest.cluster.members[position]?.id ?? '';
  const member = await InvitedMember.start(manifest.cluster, 'replace', old);
  await member.replaced(old);
}
