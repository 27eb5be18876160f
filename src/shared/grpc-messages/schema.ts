import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

const folder = new URL('../../../proto/', import.meta.url);
const files = readdirSync(new URL('manifest/v1', folder)).map((name) => `manifest/v1/${name}`);
const root = new protobuf.Root();
root.resolvePath = (_origin, target) => fileURLToPath(new URL(target, folder));

/** The public protobuf files. The build replaces this module by one that contains them, so that clients can be bundled. */
export const schema = root.loadSync(files, { keepCase: true });
