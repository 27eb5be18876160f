import { fileURLToPath } from 'node:url';

/**
 * The group for the key exchange that every load generator offers, to Manifest and to etcd alike. Otherwise the OpenSSL
 * configuration of the machine would choose the group, and a handshake with P-384 takes several times as long.
 */
export const tlsGroup = 'X25519';

/** wrk has no flag for the group, so it gets an OpenSSL configuration that names the same group. */
export const tlsGroupEnvironment = { OPENSSL_CONF: fileURLToPath(new URL('./tls-group.cnf', import.meta.url)) };
