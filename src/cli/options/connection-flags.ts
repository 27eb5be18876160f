/** Defines the flags that lead a command to a registry. The main help explains them, so this file loads no client. */

import { Option } from 'commander';
import { connectionHeading } from '../terminal/help.ts';

function urlOption(): Option {
  const option = new Option('--url <URL,…>', 'address of a member; separate several addresses with commas');
  // An empty MANIFEST_URL counts as not set, because Docker Compose passes a variable without a value as an empty
  // string.
  if (process.env.MANIFEST_URL !== '') option.env('MANIFEST_URL');
  return option.default('http://localhost:8500');
}

export function caOption(description = 'file with the CA to trust for TLS, as "chora-manifest ca" prints it'): Option {
  return new Option('--ca <FILE>', description).env('MANIFEST_CA_FILE');
}

export function addressOptions(): readonly Option[] {
  return [
    urlOption(),
    caOption(),
    new Option('--token <TOKEN>', 'your token; other users of this machine can see it, so prefer --token-file').env(
      'MANIFEST_AUTH_TOKEN',
    ),
    new Option('--token-file <FILE>', 'file that contains your token').env('MANIFEST_AUTH_TOKEN_FILE'),
  ].map((option) => option.helpGroup(connectionHeading));
}

export function secretOptions(): readonly Option[] {
  return [
    new Option(
      '--config <FILE>',
      'configuration file of a member, which gives the address, the CA and a token (env: MANIFEST_CONFIG)',
    ),
    new Option(
      '--cluster-secret-file <FILE>',
      'file with the cluster secret, from which the CA and the admin token are derived',
    ),
  ].map((option) => option.helpGroup(connectionHeading));
}
