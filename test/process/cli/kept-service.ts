import { call, registration } from '../../harness/rest.ts';

/** Registers 20 instances of the service `kept` again and again, ten at a time. */
export async function registerKept(urls: readonly string[], from: number, to: number): Promise<void> {
  const register = (i: number) =>
    call(urls[i % urls.length] ?? '', 'POST', '/v1/services', registration('kept', `k-${i % 20}`));
  for (let first = from; first < to; first += 10) {
    await Promise.all(Array.from({ length: Math.min(10, to - first) }, (_, i) => register(first + i)));
  }
}
