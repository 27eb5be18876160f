/** `fetch` reads ahead before it has a connection. So the start of a stream is kept: this many chunks, or this many bytes. */
const keptChunks = 4;
const keptBytes = 65_536;

type Read = Promise<{ readonly done: boolean; readonly value?: Uint8Array | undefined }>;

/** A body that can be read only once. It can go to another instance for as long as all that was read is still kept. */
export class StreamedBody {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  /** All reads of the source, or `undefined` once the body cannot be sent again. */
  #kept: Read[] | undefined = [];
  #bytes = 0;
  #current: ReadableStream | undefined;
  #hasFailed = false;

  /** @throws TypeError if the source is locked or was read, as `fetch` does */
  constructor(source: RequestInit['body']) {
    this.#reader = (new Response(source).body as ReadableStream<Uint8Array>).getReader();
  }

  /** Whether the source has thrown an error, which is no fault of an instance. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  readonly isUsed = (): boolean => this.#kept === undefined;

  /** Notes that a program may have seen the body, which is therefore never sent again. */
  markUsed(): void {
    this.#kept = undefined;
  }

  /** Returns the body for the next attempt. The streams of earlier attempts read no further. */
  open(): ReadableStream<Uint8Array> {
    const replayed = [...(this.#kept ?? [])];
    const stream: ReadableStream<Uint8Array> = new ReadableStream(
      {
        pull: async (controller) => {
          // An end would make a part of the body look like the whole.
          if (this.#current !== stream) return;
          const { done, value } = await (replayed.shift() ?? this.#read());
          if (done) controller.close();
          else controller.enqueue(value as Uint8Array);
        },
        cancel: (reason) => {
          if (this.#current === stream && this.isUsed()) this.cancel(reason);
        },
      },
      { highWaterMark: 0 },
    );
    this.#current = stream;
    return stream;
  }

  cancel(reason: unknown): void {
    this.#current = undefined;
    this.#reader.cancel(reason).catch(() => {});
  }

  #read(): Read {
    if (this.#kept && this.#kept.length >= keptChunks && this.#bytes >= keptBytes) this.markUsed();
    const read = this.#reader.read();
    this.#kept?.push(read);
    read.then(
      ({ value }) => {
        this.#bytes += value?.length ?? 0;
      },
      () => {
        this.#hasFailed = true;
      },
    );
    return read;
  }
}
