/** Tells from an error of Node.js whether the caller itself lacks something, which is no fault of the called instance. */

import type { CallerShortage } from '../../shared/model/causes/call-reports.ts';

const shortagesByCode: ReadonlyMap<unknown, CallerShortage> = new Map([
  ['EMFILE', 'descriptors'],
  ['ENFILE', 'descriptors'],
  ['EADDRNOTAVAIL', 'ports'],
  ['EADDRINUSE', 'ports'],
  ['ENOMEM', 'memory'],
  ['ENOBUFS', 'memory'],
  ['EAI_MEMORY', 'memory'],
]);

const advice: Readonly<Record<CallerShortage, string>> = {
  descriptors: 'has no file descriptors left. Look for files or connections that it never closes, or raise its limit',
  ports: 'has no local ports left. Reuse connections, or widen the range of local ports',
  memory: 'gets no memory for a connection. Free some memory on its host, or raise its limit',
};

/** @param cause the `cause` of an error of `fetch` */
export function shortageOf(cause: unknown): CallerShortage | undefined {
  // A host name with several addresses gives one error for each of them.
  if (cause instanceof AggregateError) return cause.errors.map(shortageOf).find(Boolean);
  const { code, syscall, address } = Object(cause);
  if (code === 'EADDRNOTAVAIL' && String(address).includes(':') && !hasIpv6()) return undefined;
  return shortagesByCode.get(code) ?? (syscall === 'getaddrinfo' ? probeDescriptors() : undefined);
}

/** Adds the explanation to the `cause`. Programs recognise the error itself by its message, "fetch failed". */
export function explainShortage(error: unknown, shortage: CallerShortage, service: string): void {
  const { cause } = Object(error);
  if (!(cause instanceof Error)) return;
  const original = cause.message || String(Object(cause).code);
  const message = `The call to ${service} was not sent, because this process ${advice[shortage]}. (${original})`;
  if (cause.stack) cause.stack = cause.stack.replace(/.*/, () => `${cause.name}: ${message}`);
  cause.message = message;
}

/** A resolver that cannot open its files reports an unknown name. */
function probeDescriptors(): CallerShortage | undefined {
  try {
    const { closeSync, openSync } = process.getBuiltinModule('node:fs');
    closeSync(openSync(process.getBuiltinModule('node:os').devNull, 'r'));
    return undefined;
  } catch (error) {
    return shortagesByCode.get(Object(error).code);
  }
}

/** A host without IPv6 reports the same code for such an address as one without free ports. */
function hasIpv6(): boolean {
  try {
    const addresses = Object.values(process.getBuiltinModule('node:os').networkInterfaces()).flat();
    return addresses.some((each) => each?.family === 'IPv6');
  } catch {
    return false;
  }
}
