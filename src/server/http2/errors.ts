/** The error codes of RFC 9113, section 7. */
export const errorCode = {
  noError: 0x0,
  protocolError: 0x1,
  internalError: 0x2,
  flowControlError: 0x3,
  settingsTimeout: 0x4,
  streamClosed: 0x5,
  frameSizeError: 0x6,
  refusedStream: 0x7,
  cancel: 0x8,
  compressionError: 0x9,
  connectError: 0xa,
  enhanceYourCalm: 0xb,
  inadequateSecurity: 0xc,
  http11Required: 0xd,
} as const;

/** The connection cannot continue (section 5.4.1). */
export class ConnectionError extends Error {
  readonly code: number;

  constructor(code: number, reason: string) {
    super(reason);
    this.code = code;
  }
}

export function protocolError(reason: string): ConnectionError {
  return new ConnectionError(errorCode.protocolError, reason);
}

export function frameSizeError(reason: string): ConnectionError {
  return new ConnectionError(errorCode.frameSizeError, reason);
}

export function flowControlError(reason: string): ConnectionError {
  return new ConnectionError(errorCode.flowControlError, reason);
}
