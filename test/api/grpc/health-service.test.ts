import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { HealthService } from '../../../src/api/grpc/health-service.ts';
import type { GrpcServer, Implementation } from '../../../src/api/grpc/protocol/grpc-server.ts';
import { createLogger } from '../../../src/config/logger.ts';
import type { ClusterService } from '../../../src/model/service.ts';

test('watches of unknown services leave nothing in memory, so that nobody can fill it with names', () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  let watch = (_call: object) => {};
  const server = {
    addService(_definition: unknown, implementation: Implementation) {
      watch = implementation.watch as typeof watch;
    },
  };
  new HealthService({} as ClusterService, createLogger('silent')).addTo(server as GrpcServer);
  const written: object[] = [];
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < 1_000; i++) {
    const service = Buffer.alloc(30_000, `${i}-`).toString('latin1');
    watch({ request: { service }, write: (message: object) => written.push(message), on: () => {} });
  }
  collect();
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(10_000_000);
  expect(written).toHaveLength(1_000);
  expect(written[0]).toEqual({ status: 'SERVICE_UNKNOWN' });
});
