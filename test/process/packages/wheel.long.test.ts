import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { buildWheel, pythonWithWheel } from '../../../scripts/release/artifacts.ts';
import { Cluster } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { releasedWheel } from './released-wheel.ts';

const run = promisify(execFile);

let [directory, wheel] = ['', ''];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-wheel-'));
  wheel = releasedWheel() ?? (await buildWheel(directory));
}, 300_000);

afterAll(() => rmSync(directory, { recursive: true, force: true }));

const callByName = `
import http.server, sys, threading, requests
from chora_manifest_client import ManifestClient
from chora_manifest_client.for_requests import ServiceAdapter

class Echo(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"echo {self.path}".encode())

server = http.server.HTTPServer(("127.0.0.1", 0), Echo)
threading.Thread(target=server.serve_forever, daemon=True).start()
client = ManifestClient(sys.argv[1])
session = requests.Session()
session.mount("http://", ServiceAdapter(client))
with client.registered("echo", "1.0.0", {"REST": f"http://127.0.0.1:{server.server_port}"}):
    print(session.get("http://echo/invoices/7", timeout=30).text)
client.close()
`;

test('with a package index, the installed wheel registers a service and calls it by name', async () => {
  const python = await pythonWithWheel();
  const place = join(directory, 'with-requests');
  await run(python, ['-m', 'pip', 'install', '--target', place, wheel, 'requests']);
  const cluster = await Cluster.start({ nodes: 1 });
  onTestFinished(() => cluster.stop());
  const options = { cwd: directory, env: { PYTHONPATH: place }, timeout: 60_000 };
  expect((await run(python, ['-c', callByName, cluster.url(0)], options)).stdout).toBe('echo /invoices/7\n');
});

test('with a package index, the newest setuptools builds the package without a warning', async () => {
  const source = join(directory, 'source');
  cpSync(join(projectDirectory, 'clients/python'), source, { recursive: true });
  const parameters = ['-m', 'pip', 'wheel', '--verbose', '--wheel-dir', join(directory, 'newest'), source];
  const { stdout, stderr } = await run(await pythonWithWheel(), parameters);
  expect(stdout + stderr).toContain('running bdist_wheel');
  expect((stdout + stderr).match(/.*(\wWarning:|deprecated|!!).*/g)).toBeNull();
});
