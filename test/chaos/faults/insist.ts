import { call, type RestAnswer } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** Repeats a request until it succeeds. */
export function insist(...request: Parameters<typeof call>): Promise<RestAnswer> {
  const [url, method, path] = request;
  const attempt = async () => {
    const response = await call(...request);
    // An earlier attempt of a deletion can have succeeded without a response.
    if (response.status < 300 || (method === 'DELETE' && [404, 410].includes(response.status))) return response;
    throw new Error(`The response is ${response.status} ${JSON.stringify(response.body)}.`);
  };
  return waitFor(attempt, { timeoutMs: 60_000, what: `${method} ${url}${path} to succeed` });
}
