/** A field line: a header, a trailer or a pseudo-header field such as `:path`. Values are Latin-1, one character a byte. */
export interface FieldLine {
  readonly name: string;
  readonly value: string;
}

/** The static table of RFC 7541, appendix A. HPACK gives its first field the index 1. */
export const staticTable: readonly FieldLine[] = `
:authority
:method GET
:method POST
:path /
:path /index.html
:scheme http
:scheme https
:status 200
:status 204
:status 206
:status 304
:status 400
:status 404
:status 500
accept-charset
accept-encoding gzip, deflate
accept-language
accept-ranges
accept
access-control-allow-origin
age
allow
authorization
cache-control
content-disposition
content-encoding
content-language
content-length
content-location
content-range
content-type
cookie
date
etag
expect
expires
from
host
if-match
if-modified-since
if-none-match
if-range
if-unmodified-since
last-modified
link
location
max-forwards
proxy-authenticate
proxy-authorization
range
referer
refresh
retry-after
server
set-cookie
strict-transport-security
transfer-encoding
user-agent
vary
via
www-authenticate`
  .trim()
  .split('\n')
  .map((line) => {
    const [name = '', ...words] = line.split(' ');
    return { name, value: words.join(' ') };
  });

export const defaultTableBytes = 4_096;

/** Returns the size that a field takes in the dynamic table (section 4.1). */
export function sizeOf({ name, value }: FieldLine): number {
  return name.length + value.length + 32;
}

/** The dynamic table of HPACK (RFC 7541, section 2.3.2). */
export class DynamicTable {
  /** The fields in the table, oldest first. */
  readonly #fields: FieldLine[] = [];
  #bytes = 0;
  #maxBytes = defaultTableBytes;
  readonly #onEvict: ((field: FieldLine) => void) | undefined;

  constructor(onEvict?: (field: FieldLine) => void) {
    this.#onEvict = onEvict;
  }

  get maxBytes(): number {
    return this.#maxBytes;
  }

  get length(): number {
    return this.#fields.length;
  }

  /** @param position counts from the newest field, which is 0 */
  at(position: number): FieldLine | undefined {
    return this.#fields[this.#fields.length - 1 - position];
  }

  /** @returns whether the field fits. A field that is larger than the table empties the table (section 4.4). */
  add(field: FieldLine): boolean {
    const bytes = sizeOf(field);
    this.#evictTo(this.#maxBytes - bytes);
    if (bytes > this.#maxBytes) return false;
    this.#fields.push(field);
    this.#bytes += bytes;
    return true;
  }

  resize(maxBytes: number): void {
    this.#maxBytes = maxBytes;
    this.#evictTo(maxBytes);
  }

  #evictTo(bytes: number): void {
    while (this.#bytes > bytes) {
      const field = this.#fields.shift();
      if (!field) return;
      this.#bytes -= sizeOf(field);
      this.#onEvict?.(field);
    }
  }
}
