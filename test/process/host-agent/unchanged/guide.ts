/** Follows docs/unchanged-programs.md with an application of three processes on two hosts. */

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Cluster } from '../../../harness/cluster.ts';
import { keepLooking, until } from '../site.ts';
import { LoopbackHost } from './hosts.ts';

export const guide = readFileSync(new URL('../../../../docs/unchanged-programs.md', import.meta.url), 'utf8');

const blocksOf = (language: string): string[] =>
  Array.from(guide.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, 'gs')), ([, code = '']) => code);

export interface Step {
  readonly line: string;
  readonly output: string;
}

/** The commands of the guide in their order, each with the output that the guide shows. */
export const steps: readonly Step[] = blocksOf('console')
  .flatMap((block) => block.split(/^\$ /m).slice(1))
  .map((text) => ({ line: text.slice(0, text.indexOf('\n')), output: text.slice(text.indexOf('\n') + 1) }));

/** The files of `/etc` lie in the directory of their host. */
const onHost = (text: string): string => text.replaceAll('/etc/', '');

/** Runs a command, and expects that it succeeds with the guide's output, in which "…" stands for any text. */
export async function follow(host: LoopbackHost, step: Step | undefined): Promise<void> {
  const evenly = (text: string) => text.replace(/\s+/g, ' ').trim();
  const parts = (step?.output ?? '').split('…').map((part) => evenly(part).replace(/[^\w ]/g, '\\$&'));
  const { output, code } = await host.shell(onHost(step?.line ?? 'false'));
  expect(evenly(output), step?.line).toMatch(new RegExp(`^${parts.join('.*')}$`));
  expect(code, output).toBe(0);
}

export interface Application {
  readonly hosts: readonly [LoopbackHost, LoopbackHost];
  /** Sends a request to `search`, which calls `rate`. It returns the process id of that `rate`, or else the failure. */
  request(): Promise<string>;
}

export async function startApplication(cluster: Cluster): Promise<Application> {
  const hosts = await Promise.all([LoopbackHost.start(cluster, 1), LoopbackHost.start(cluster, 2)]);
  const [url] = await Promise.all([hosts[1].run('search', 'rate'), ...hosts.map((host) => host.run('rate'))]);
  const request = () => fetch(url).then((response) => response.text(), String);
  await untilPassing(hosts[1], 2);
  return { hosts, request };
}

export function untilPassing(host: LoopbackHost, count: number): Promise<void> {
  return until(`${count} instances of rate to pass`, async () => (await host.passing('rate')).length === count);
}

/** Gives the file and the option of the guide to the agent of a host. They apply from its next start. */
export function installDefaults(host: LoopbackHost): void {
  const [, options = ''] = /`AGENT_OPTIONS="(.*?)"`/.exec(guide) ?? [];
  host.write('service-defaults.hcl', blocksOf('hcl').join(''));
  host.agent.options = onHost(options).split(' ');
}

/** Expects that no request fails during a restart, and that only the new process has joined the two that served. */
export async function expectSafeRestart({ hosts, request }: Application, restart: () => Promise<void>): Promise<void> {
  const traffic = keepLooking(request);
  await until('both processes to serve', () => new Set(traffic.results).size >= 2);
  await restart();
  await until('the new process to serve', () => new Set(traffic.results).size >= 3);
  await traffic.stop();
  expect([...new Set(traffic.results)]).toEqual(Array(3).fill(expect.stringMatching(/^\d+$/)));
  expect(await hosts[1].passing('rate')).toHaveLength(2);
}
