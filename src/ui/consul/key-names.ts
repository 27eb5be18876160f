/** Returns the folder that contains a key, with its `/` at the end. The top folder is the empty text. */
export function folderOf(key: string): string {
  return key.slice(0, key.lastIndexOf('/') + 1);
}

/** Returns the names of all folders on the way to a key or folder, such as `a/` and `a/b/` for `a/b/c`. */
export function foldersOf(name: string): readonly string[] {
  return [...name.matchAll(/\//g)].map(({ index }) => name.slice(0, index + 1));
}

/** Returns the start of a name before its first segment that a URL cannot hold: an empty segment, `.` or `..`. */
export function listablePrefix(name: string): string {
  const at = name.search(/(?<=^|\/)(\.{0,2}\/|\.{1,2}$)/);
  return at < 0 ? name : name.slice(0, at);
}

/** Marks the white space that a page would hide, so that two names do not look the same. */
export function shownName(name: string): string {
  return name.replace(/(?<=^|[\s/])\s|\s(?=$|[\s/])|[^\S ]/g, '␣');
}

/** Keeps the names that are in the folder, and cuts each name after the next `/`. */
export function namesInFolder(names: readonly string[], folder: string): readonly string[] {
  const inside = names.filter((name) => name.startsWith(folder));
  return [...new Set(inside.map((name) => name.slice(0, name.indexOf('/', folder.length) + 1 || undefined)))];
}
