import { expect, test } from 'vitest';
import { differingOptions } from '../../src/member/context/shared-options.ts';
import { readOptions } from '../../src/server/config/options.ts';
import { settingsOf } from '../../src/server/serve-member.ts';

test('a new member waits for others that know it, but not on loopback or without a cluster secret', () => {
  const listenMs = (flags: Record<string, string>, secret = true) =>
    settingsOf(readOptions({ flags, environment: secret ? { MANIFEST_CLUSTER_SECRET: 'a'.repeat(64) } : {} })).listenMs;
  expect(listenMs({ 'peer-host': '0.0.0.0' })).toBe(3_000);
  expect(listenMs({ 'peer-host': '127.0.0.1' })).toBe(0);
  expect(listenMs({ 'peer-host': '0.0.0.0' }, false)).toBe(0);
});

test('a member that began alone sends later members an address at which they reach it', () => {
  const addressWith = (flags: Record<string, string>) => {
    const { peerAddress, peers } = settingsOf(readOptions({ flags, environment: {} }));
    // The log gets this one when another member joins.
    expect(peers?.get('node-1')).toBe(peerAddress);
    return peerAddress;
  };
  expect(addressWith({ 'peer-host': '10.0.0.1' })).toBe('10.0.0.1:8503');
  expect(addressWith({ host: '0.0.0.0', 'rest-address': 'http://one.example.com:8500' })).toBe('one.example.com:8503');
  expect(addressWith({})).toBe('127.0.0.1:8503');
});

test('members find out that one of them missed a step in replacing the cluster secret', () => {
  const options = readOptions({ flags: {}, environment: {} });
  const digests = (...clusterSecrets: string[]) => settingsOf({ ...options, clusterSecrets }).optionDigests ?? [];
  expect(differingOptions(digests('new'), digests('new', 'old'))).toEqual(['cluster-secret']);
  expect(differingOptions(digests('new', 'old'), digests('old', 'new'))).toEqual(['cluster-secret']);
  expect(differingOptions(digests('new', 'old'), digests('new', 'old'))).toEqual([]);
});

test('members find out which of their options differ', () => {
  const digests = (flags: Record<string, string>) => settingsOf(readOptions({ flags, environment: {} })).optionDigests;
  const differing = (flags: Record<string, string>) => differingOptions(digests({}) ?? [], digests(flags) ?? []);
  expect(differing({ 'rest-port': '9500', 'log-level': 'warn' })).toEqual([]);
  expect(differing({ 'auth-token': 'a-long-secret' })).toEqual(['auth-token']);
  expect(differing({ 'dns-port': '8600', 'dns-allow': '10.0.0.0/8' })).toEqual(['dns-port', 'dns-allow']);
  expect(differing({ tls: 'auto', 'allow-plaintext': 'true' })).toEqual(['tls', 'allow-plaintext']);
  expect(differing({ 'tls-cert': 'a', 'tls-key': 'b' })).toEqual(['tls', 'tls-cert']);
  expect(digests({ 'dns-port': '8600' })).toEqual(digests({ 'dns-port': '8610' }));
  expect(differing({ 'max-state-bytes': '1000000' })).toEqual(['max-state-bytes']);
  expect(differing({ 'remove-after': '90', 'unhealthy-after': '40' })).toEqual(['unhealthy-after', 'remove-after']);
});
