import { expect, test } from 'vitest';
import { xdsEndpointOf, xdsObstacleOf } from '../../../../src/shared/model/xds/endpoint.ts';

test.each([
  ['10.0.0.7:9000', '10.0.0.7'],
  ['grpcs://10.0.0.7:9000', '10.0.0.7'],
  ['dns:///10.0.0.7:9000', '10.0.0.7'],
  ['LocalHost:9000', '127.0.0.1'],
  ['[2001:DB8:0:0::01]:9000', '2001:db8::1'],
  ['[::ffff:10.0.0.7]:9000', '10.0.0.7'],
])('xDS offers %s as %s', (gRPC, host) => {
  expect([xdsEndpointOf({ gRPC }), xdsObstacleOf({ gRPC })]).toEqual([{ host, port: 9000 }, null]);
});

test.each([
  [{ REST: 'http://10.0.0.7:9000' }, 'no_interface'],
  [{ gRPC: '10.0.0.7' }, 'no_port'],
  [{ gRPC: 'unix:///run/billing.sock' }, 'no_port'],
  [{ gRPC: 'billing.internal:9000' }, 'host_name'],
  [{ gRPC: '10.0.0.07:9000' }, 'host_name'],
  [{ gRPC: '10.0.0.256:9000' }, 'host_name'],
  [{ gRPC: '[1::2::3]:9000' }, 'host_name'],
])('xDS cannot offer %j', (interfaces, obstacle) => {
  expect([xdsEndpointOf(interfaces), xdsObstacleOf(interfaces)]).toEqual([null, obstacle]);
});
