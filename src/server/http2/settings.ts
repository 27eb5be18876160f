import { flowControlError, frameSizeError, protocolError } from './errors.ts';
import { appendFrame, defaultFrameBytes, frameType, writeUint32 } from './frames.ts';
import type { Output } from './output.ts';

/** The setting identifiers of RFC 9113, section 6.5.2. */
export const settingId = {
  headerTableSize: 0x1,
  enablePush: 0x2,
  maxConcurrentStreams: 0x3,
  initialWindowSize: 0x4,
  maxFrameSize: 0x5,
  maxHeaderListSize: 0x6,
} as const;

export const defaultWindowBytes = 65_535;
export const maxWindowBytes = 2 ** 31 - 1;

/** The client's settings that this server uses. */
export interface PeerSettings {
  initialWindowBytes: number;
  maxFrameBytes: number;
}

export const defaultPeerSettings: Readonly<PeerSettings> = {
  initialWindowBytes: defaultWindowBytes,
  maxFrameBytes: defaultFrameBytes,
};

/**
 * Applies the payload of a SETTINGS frame.
 * @param resizeTable is called for every HPACK table size in the frame, because the encoder must also know the smallest
 * @throws ConnectionError
 */
export function applySettings(settings: PeerSettings, bytes: Buffer, resizeTable: (bytes: number) => void): void {
  if (bytes.length % 6 !== 0) throw frameSizeError('SETTINGS has an invalid length');
  for (let at = 0; at < bytes.length; at += 6) {
    const value = bytes.readUInt32BE(at + 2);
    switch (bytes.readUInt16BE(at)) {
      case settingId.headerTableSize:
        resizeTable(value);
        break;
      case settingId.enablePush:
        if (value > 1) throw protocolError('SETTINGS_ENABLE_PUSH is not 0 or 1');
        break;
      case settingId.initialWindowSize:
        if (value > maxWindowBytes) throw flowControlError('SETTINGS_INITIAL_WINDOW_SIZE is too large');
        settings.initialWindowBytes = value;
        break;
      case settingId.maxFrameSize:
        if (value < defaultFrameBytes || value > 2 ** 24 - 1) {
          throw protocolError('SETTINGS_MAX_FRAME_SIZE is out of range');
        }
        settings.maxFrameBytes = value;
        break;
      default: // Unknown settings must be ignored (section 6.5.2).
    }
  }
}

export function appendSettings(out: Output, settings: readonly (readonly [id: number, value: number])[]): void {
  let at = appendFrame(out, frameType.settings, 0, 0, settings.length * 6);
  for (const [id, value] of settings) {
    out.bytes.writeUInt16BE(id, at);
    writeUint32(out.bytes, at + 2, value);
    at += 6;
  }
}
