import { decodeSavedText } from './saved-text.ts';

/**
 * Returns the text of a PEM file that Consul's settings name. As in Consul, the comments between its blocks can have any
 * encoding.
 * @throws Error if the whole file has a wrong encoding, such as UTF-16
 */
export function decodePemText(bytes: Buffer): string {
  return bytes.includes('-----BEGIN ') ? bytes.toString() : decodeSavedText(bytes);
}
