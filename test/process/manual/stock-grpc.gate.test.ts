import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { hasModules, howToInstallPackages, runPython } from '../../harness/python.ts';
import { preparePython } from './stock-grpc.ts';

/** Prints the status of a heartbeat, and whether the instance can then register again with its last lease. */
const afterLostLeases = `
def register(lease_id=None):
    request = pb.RegisterRequest(name="pdf", id="pdf-1", version="1.0.0", interfaces={"CLI": "pdf"}, lease_id=lease_id)
    return registry.Register(request).lease_id

def status_of(call):
    try:
        call()
        return "OK"
    except grpc.RpcError as error:
        return error.code().name

def recover(instance_id, lease_id):
    beat = pb.HeartbeatRequest(name="pdf", id=instance_id, lease_id=lease_id)
    print(status_of(lambda: registry.Heartbeat(beat)), status_of(lambda: register(lease_id)))

recover("pdf-1", lease.lease_id)
displaced = register()
newest = register()
recover("pdf-1", displaced)
recover("never-registered", newest)
`;

test('grpcio makes the four calls of docs/grpc.md, and can tell "register again" from "stop"', async ({ skip }) => {
  skip(!hasModules('grpc', 'grpc_tools'), howToInstallPackages);
  const cluster = await Cluster.start({ nodes: 1 });
  onTestFinished(() => cluster.stop());
  const { program, env } = await preparePython(cluster);
  expect((await runPython(['-c', program + afterLostLeases], env)).trim().split('\n')).toEqual([
    '10.0.0.7:9001',
    'FAILED_PRECONDITION OK',
    'FAILED_PRECONDITION FAILED_PRECONDITION',
    'NOT_FOUND OK',
  ]);
});
