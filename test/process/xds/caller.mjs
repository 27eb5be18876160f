// A stock grpc-js client. For each line `TARGET METHOD COUNT`, it makes the calls at once and prints their outcomes as JSON.
import { createInterface } from 'node:readline';
import { Client, credentials, status } from '@grpc/grpc-js';
import { register } from '@grpc/grpc-js-xds';

register();

const clients = new Map();
const same = (bytes) => bytes;

function call(client, path) {
  return new Promise((resolve) => {
    client.makeUnaryRequest(path, same, same, Buffer.alloc(0), { deadline: Date.now() + 60_000 }, (error, response) =>
      // The response has one short text field, behind a byte each for its tag and its length.
      resolve(error ? `failed: ${status[error.code]}: ${error.details}` : response.subarray(2).toString()),
    );
  });
}

for await (const line of createInterface({ input: process.stdin })) {
  const [target, path, count] = line.split(' ');
  if (!clients.has(target)) clients.set(target, new Client(target, credentials.createInsecure()));
  const calls = Array.from({ length: Number(count) }, () => call(clients.get(target), path));
  console.log(JSON.stringify(await Promise.all(calls)));
}
process.exit();
