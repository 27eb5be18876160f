/**
 * Local pods preload this file, in place of a container's own files and network. The fixed directory of the service
 * account is below `TEST_POD_ROOT`, and `localhost` is the pod's own address.
 */
const dns = require('node:dns');
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

const isOfAccount = (path) => typeof path === 'string' && path.startsWith('/var/run/secrets/kubernetes.io/');

for (const [owner, name] of [
  [fs, 'existsSync'],
  [fs, 'readFileSync'],
  [fs.promises, 'readFile'],
]) {
  const original = owner[name];
  owner[name] = (path, ...rest) => original(isOfAccount(path) ? process.env.TEST_POD_ROOT + path : path, ...rest);
}

const { lookup } = dns;
dns.lookup = (name, ...rest) => lookup(name === 'localhost' ? process.env.MANIFEST_HOST : name, ...rest);
syncBuiltinESMExports();
