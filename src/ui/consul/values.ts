/** This file converts between the bytes of a value and the text in an editor, without changing a byte. */

import { withoutBidiControls } from '../plain-direction.ts';

const byteOrderMark = '\uFEFF';

/** Says how the text in an editor becomes bytes. A text field has only LF as its line ending. */
export type Format = 'base64' | { readonly hasBom: boolean; readonly lineEnding: '\n' | '\r\n' };

export const plainText: Format = { hasBom: false, lineEnding: '\n' };

export interface EditableValue {
  readonly text: string;
  readonly format: Format;
}

export function toBase64(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}

/** @throws DOMException if the text is not base64 */
export function fromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

export function isSameValue(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

/** @returns `null` for a binary value: one that is not UTF-8, or has control characters besides tabs and line endings */
export function textOf(bytes: Uint8Array): string | null {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\r\n]/u.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** A value is edited as base64 if a text field would change it, or would show its characters in a misleading order. */
export function toEditable(bytes: Uint8Array): EditableValue {
  const whole = textOf(bytes);
  if (whole !== null && whole === withoutBidiControls(whole)) {
    const hasBom = whole.startsWith(byteOrderMark);
    const editable: EditableValue = {
      text: whole.slice(hasBom ? 1 : 0).replace(/\r\n?/g, '\n'),
      format: { hasBom, lineEnding: whole.includes('\r\n') ? '\r\n' : '\n' },
    };
    if (isSameValue(toBytes(editable), bytes)) return editable;
  }
  return { text: toBase64(bytes), format: 'base64' };
}

/** Shows the same bytes in another format. @returns `null` if a text field cannot keep them */
export function converted(value: EditableValue, isToBase64: boolean): EditableValue | null {
  const bytes = toBytes(value);
  if (isToBase64) return { text: toBase64(bytes), format: 'base64' };
  const editable = toEditable(bytes);
  return editable.format === 'base64' ? null : editable;
}

export function isBase64(text: string): boolean {
  try {
    fromTypedBase64(text);
    return true;
  } catch {
    return false;
  }
}

/** `atob` also accepts spaces and missing padding, and so most sentences. Only line breaks may differ here. */
function fromTypedBase64(text: string): Uint8Array {
  const bytes = fromBase64(text);
  if (toBase64(bytes) !== text.trim().replaceAll('\n', '')) throw new Error('The text is not base64.');
  return bytes;
}

/** @throws Error if the format is base64, and the text is not */
export function toBytes({ text, format }: EditableValue): Uint8Array {
  if (format === 'base64') return fromTypedBase64(text);
  return new TextEncoder().encode((format.hasBom ? byteOrderMark : '') + text.replaceAll('\n', format.lineEnding));
}
