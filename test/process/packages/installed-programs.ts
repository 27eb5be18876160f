import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect } from 'vitest';

const program = `
import { createServer } from 'node:http';

const [entry, address] = process.argv.slice(1);
const { fetchByName, ManifestClient } = await import(entry);
const server = createServer((request, response) => response.end('echo ' + request.url)).listen(0, '127.0.0.1');
const client = new ManifestClient(address);
const name = 'echo-' + process.pid;
await client.serve({ name, version: '1.0.0', server });
console.log(await (await fetchByName(client)('http://' + name + '/invoices/7')).text());
process.exit();
`;

/** Runs a program in the folder `cwd` that imports `entry`, registers a server at `address`, and calls it by its name. */
export async function expectCallByName(cwd: string, entry: string, address: string): Promise<void> {
  const parameters = ['--input-type=module', '--eval', program, entry, address];
  const output = await promisify(execFile)(process.execPath, parameters, { cwd, env: {}, timeout: 60_000 });
  expect(output).toEqual({ stdout: 'echo /invoices/7\n', stderr: '' });
}
