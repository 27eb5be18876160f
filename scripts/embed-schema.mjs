/** Writes the public protobuf files into the built client, so that a bundled program needs no files: `embed-schema.mjs dist`. */
import { readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import protobuf from 'protobufjs';

const folder = join(import.meta.dirname, '../proto');
const files = readdirSync(join(folder, 'manifest/v1')).map((name) => `manifest/v1/${name}`);
const root = new protobuf.Root();
root.resolvePath = (_origin, target) => join(folder, target);
const schema = JSON.stringify(root.loadSync(files, { keepCase: true }));
writeFileSync(
  resolve(process.argv[2] ?? '', 'shared/grpc-messages/schema.js'),
  `import protobuf from 'protobufjs';\nexport const schema = protobuf.Root.fromJSON(${schema});\n`,
);
