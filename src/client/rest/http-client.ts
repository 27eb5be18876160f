/** The part of `fetch` that the REST client needs, so that another client of HTTP can take its place. */

export interface HttpRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal: AbortSignal;
}

export type HttpBody = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

export interface HttpResponse {
  readonly status: number;
  readonly headers: Pick<Headers, 'get'>;
  readonly body: HttpBody | null;
}

/** Sends one request, and follows no redirect. It fails as `fetch` does, with the reason in the error's `cause`. */
export type HttpClient = (url: string, request: HttpRequest) => Promise<HttpResponse>;
