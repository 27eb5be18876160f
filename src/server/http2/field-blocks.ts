import { ConnectionError, errorCode, frameSizeError, protocolError } from './errors.ts';
import { type Frame, withoutPadding } from './frame-reader.ts';
import { frameFlag, frameType } from './frames.ts';

/** The most CONTINUATION frames that one field block may have (CVE-2024-27316). A frame has at most 16 KiB. */
const maxContinuations = 16;

export interface FieldBlock {
  readonly streamId: number;
  readonly isEnd: boolean;
  readonly bytes: Buffer;
}

/** Reassembles field blocks that are sent in several frames (RFC 9113, section 4.3). */
export class FieldBlocks {
  #first: Frame | null = null;
  #parts: Buffer[] = [];
  #bytes = 0;

  get incompleteBytes(): number {
    return this.#bytes;
  }

  /** @throws ConnectionError if this frame interrupts a field block that is not complete yet */
  check({ type, streamId }: Frame): void {
    if (!this.#first || (type === frameType.continuation && streamId === this.#first.streamId)) return;
    throw protocolError('a field block is interrupted');
  }

  /** @returns the block when it is complete. @throws ConnectionError */
  headers(frame: Frame): FieldBlock | null {
    const payload = withoutPadding(frame);
    // Priorities are ignored (section 5.3.2).
    const priorityBytes = frame.flags & frameFlag.priority ? 5 : 0;
    if (payload.length < priorityBytes) throw frameSizeError('HEADERS has an invalid length');
    const part = priorityBytes === 0 ? payload : payload.subarray(priorityBytes);
    if (frame.flags & frameFlag.endHeaders) return blockOf(frame, part);
    this.#first = { ...frame, payload: Buffer.alloc(0) };
    this.#add(part);
    return null;
  }

  /** @returns the block when it is complete. @throws ConnectionError */
  continuation({ flags, payload }: Frame): FieldBlock | null {
    const first = this.#first;
    if (!first) throw protocolError('CONTINUATION follows no HEADERS');
    this.#add(payload);
    if (!(flags & frameFlag.endHeaders)) return null;
    const block = blockOf(first, Buffer.concat(this.#parts));
    this.clear();
    return block;
  }

  clear(): void {
    this.#first = null;
    this.#parts = [];
    this.#bytes = 0;
  }

  #add(part: Buffer): void {
    this.#bytes += part.length;
    if (this.#parts.length > maxContinuations) {
      throw new ConnectionError(errorCode.enhanceYourCalm, 'a field block is too long');
    }
    this.#parts.push(Buffer.from(part));
  }
}

function blockOf({ streamId, flags }: Frame, bytes: Buffer): FieldBlock {
  return { streamId, isEnd: (flags & frameFlag.endStream) !== 0, bytes };
}
