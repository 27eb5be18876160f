import { EventEmitter, on } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { readConfiguration } from '../../../src/agent/config/read-configuration.ts';
import type { Engine, EngineEvent, InspectedContainer, ListedContainer } from '../../../src/agent/containers/engine.ts';
import { HostAgent } from '../../../src/agent/host-agent.ts';
import { call } from '../../harness/rest.ts';
import { expectWithin } from '../../harness/wait-for.ts';
import { steps } from '../../process/containers/steps.ts';
import { serveDns, startMember } from '../../server/api/dns/dns-member.ts';
import { directoryWith } from '../config/directories.ts';
import { type Inspection, type RecordedLine, recordingOf } from './recording.ts';

class ReplayedEngine implements Engine {
  readonly #lines: RecordedLine[];
  readonly #emitter = new EventEmitter();
  readonly #inspected = new Map<string, Inspection>();
  #listed: readonly ListedContainer[] = [];

  constructor(name: string) {
    const lines = readFileSync(recordingOf(name), 'utf8').trim().split('\n');
    this.#lines = lines.map((line) => JSON.parse(line));
  }

  /** Plays one step, and returns the containers that responded after it. */
  async play(title: string): Promise<readonly string[]> {
    for (let line = this.#lines.shift(); line; line = this.#lines.shift()) {
      if ('event' in line) await setImmediate(this.#emitter.emit('event', line.event));
      else if ('id' in line) this.#inspected.set(line.id, line.inspected);
      else if ('list' in line) this.#listed = line.list;
      else if (line.step === title) return line.answering;
    }
    throw new Error(`The recording lacks the step "${title}". Record it again, as test/README.md describes.`);
  }

  async list(): Promise<readonly ListedContainer[]> {
    return this.#listed;
  }

  async inspect(id: string): Promise<InspectedContainer | null> {
    const inspected = this.#inspected.get(id) ?? null;
    if (inspected === 'failed') throw new Error('The recorded inspection failed.');
    return inspected;
  }

  async events(signal: AbortSignal): Promise<AsyncIterable<EngineEvent>> {
    const emitted = on(this.#emitter, 'event', { signal });
    return (async function* () {
      for await (const [event] of emitted) yield event;
    })();
  }
}

/** Starts a member and an agent with the address of the recorded host. */
async function follow(engine: Engine) {
  const { member, url, stop } = await startMember();
  onTestFinished(stop);
  const dns = await serveDns(member);
  onTestFinished(dns.close);
  const settings = { node_name: 'host-1', advertise_addr: '10.0.0.1', ports: { http: -1, dns: -1 } };
  const directory = directoryWith({ 'agent.json': settings });
  const readConfig = () => readConfiguration({ directories: [directory] });
  const agent = new HostAgent({
    urls: [url],
    config: await readConfig(),
    readConfig,
    dataDirectory: join(directory, 'data'),
    log: pino({ level: 'silent' }),
    containers: { engine },
  });
  await agent.start();
  onTestFinished(() => agent.stop());
  return {
    why: async (service: string) => (await call(url, 'GET', `/v1/why/${service}`)).body.summary,
    async inDns(services: readonly string[]) {
      const lines: string[] = [];
      for (const service of services) {
        for (const answer of (await dns.ask(`${service}.service.manifest`, 'SRV')).answers ?? []) {
          if (answer.type === 'SRV') lines.push(`${service} ${await dns.find(answer.data.target)}:${answer.data.port}`);
        }
      }
      return lines.sort();
    },
  };
}

test.each(['docker', 'podman'])('with the recorded events of %s, DNS and why follow each step', async (name) => {
  const engine = new ReplayedEngine(name);
  const registry = await follow(engine);
  for (const { title, why } of steps) {
    const answering = await engine.play(title);
    // The agent's next regular list comes later than this limit, so the events must do the work.
    await expectWithin(7_000, async () => expect(await registry.inDns(['db', 'web']), title).toEqual(answering));
    await expectWithin(7_000, async () => expect(await registry.why('db'), title).toMatch(why));
  }
});
