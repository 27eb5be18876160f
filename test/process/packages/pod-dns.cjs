/** Preloaded into members, in place of the DNS of Kubernetes. `TEST_HOSTS` names a JSON file with an address for each name. */
const dns = require('node:dns');
const { readFileSync } = require('node:fs');

const { lookup } = dns;
dns.lookup = (name, ...rest) => lookup(JSON.parse(readFileSync(process.env.TEST_HOSTS, 'utf8'))[name] ?? name, ...rest);
