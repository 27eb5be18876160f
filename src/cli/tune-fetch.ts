import { setFlagsFromString } from 'node:v8';

/**
 * The `fetch` of Node.js parses HTTP with WebAssembly, and V8 starts to optimize that parser after the first response.
 * This takes as much CPU time as the rest of a short command, and the process cannot exit meanwhile. With a larger
 * budget, V8 optimizes the parser only in a process that has read many responses.
 */
export function tuneFetchForCommands(): void {
  const { fetch } = globalThis;
  globalThis.fetch = (...request) => {
    globalThis.fetch = fetch;
    const response = fetch(...request);
    // The flag is set this late, because Node.js must compile each of its own modules that it loads after a change of flags.
    setFlagsFromString('--wasm-tiering-budget=1000000000');
    return response;
  };
}
