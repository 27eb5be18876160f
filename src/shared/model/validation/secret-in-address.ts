/** Matches a password before the host, or a query parameter with a name that usually holds a secret. */
const secret =
  /:\/\/[^/?#@:]*:[^/?#]+@|[?&](password|(access[_-]|auth[_-])?token|api[_-]?key|(client[_-])?secret)=[^&]/i;

/** Whether a URL seems to contain a password or a token. */
export const hasSecret = (address: string): boolean => secret.test(address);
