import { clusterSecret } from '../../../harness/cluster.ts';
import { describeTransport } from '../conformance.ts';
import { grpcWorld, quickTimings } from './grpc-world.ts';

describeTransport('a transport over gRPC in plaintext', () => grpcWorld(quickTimings));
describeTransport('a transport over gRPC with mutual TLS', () => grpcWorld(quickTimings, [clusterSecret]), true);
