import { onTestFinished } from 'vitest';
import { systemFacilities } from '../../src/client/calls/facilities.ts';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../src/client/index.ts';
import type { ClientSettings, ManifestClient } from '../../src/client/manifest-client.ts';
import type { CallOptions } from '../../src/shared/model/service.ts';
import { PausableProxy } from '../consensus/transport/tcp.ts';
import { FakeRegistry } from '../server/api/fake-registry.ts';
import { startGrpc, startInside, type TestServerSettings } from '../server/api/servers.ts';

export const noTime: CallOptions = { timeoutMs: 300 };

export const protocols = ['REST', 'gRPC'] as const;
export type Protocol = (typeof protocols)[number];

let protocol: Protocol = 'gRPC';

/** From now on, members and clients speak this protocol. */
export function speak(chosen: Protocol): void {
  protocol = chosen;
}

/** A member with a registry in memory behind its real server, and a network that can lose it. */
export interface TestMember {
  readonly fake: FakeRegistry;
  readonly address: string;
  /** What the calls that reached it were told beside their input. */
  calls(): CallOptions[];
  /** Lets calls wait inside the registry until the returned function is called. */
  hold(): () => void;
  /** Breaks its connections and takes no more. */
  die(): Promise<void>;
  /** Moves no byte any more and closes nothing, as a process that was stopped. */
  pause(): void;
  resume(): void;
  /** Drops its present connections without closing them, as a load balancer does with idle ones. */
  forget(): void;
  /** Connections accepted so far. */
  connections(): number;
}

export async function member(fake = new FakeRegistry(), settings: TestServerSettings = {}): Promise<TestMember> {
  const isRest = protocol === 'REST';
  const testServer = await (isRest ? startInside(settings, fake) : startGrpc(settings, fake));
  const proxy = new PausableProxy(
    Number(('url' in testServer ? testServer.url : testServer.address).split(':').at(-1)),
  );
  const address = `${isRest ? 'http://' : ''}127.0.0.1:${await proxy.listen()}`;
  let isDead = false;
  const die = async () => {
    if (isDead) return;
    isDead = true;
    await proxy.close();
  };
  onTestFinished(async () => {
    await die();
    await testServer.close(0);
  });
  return {
    fake,
    address,
    // The server's own looks at its health bring no request id.
    calls: () => fake.seen.filter(({ requestId }) => requestId !== undefined),
    hold() {
      const letGo = fake.hold();
      onTestFinished(letGo);
      return letGo;
    },
    die,
    pause: () => proxy.pause(),
    resume: () => proxy.resume(),
    forget: () => proxy.forget(),
    connections: () => proxy.accepted,
  };
}

/** Differ a little, as idempotency keys must. */
let draws = 0;

/** Asks the members in the order in which they are given. */
export function clientOf(
  members: readonly Pick<TestMember, 'address'>[],
  settings: ClientSettings = {},
): ManifestClient {
  const addresses = members.map(({ address }) => address);
  const facilities = { ...systemFacilities, random: () => 0.999 + ++draws * 1e-9 };
  const all = { timeoutMs: 10_000, discover: false, environment: facilities, ...settings };
  const client = protocol === 'REST' ? new RestClient(addresses, all) : new GrpcClient(addresses, all);
  onTestFinished(() => client.close());
  return client;
}

/** How a call failed. */
export async function failureOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    (answer) => {
      throw new Error(`It did not fail: ${JSON.stringify(answer)}`);
    },
    (error: unknown) => error,
  );
}
