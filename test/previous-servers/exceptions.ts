import { beforeEach } from 'vitest';

/** The tests that only our gRPC server passes: reasons, each with parts of test titles. */
const exceptions: Readonly<Record<string, readonly string[]>> = {
  'grpc-js does not reject these invalid requests, or not at once, or with another status': [
    'a request that ends within',
    'a request is rejected if a part of another message follows',
    "{ ':method': 'PUT' } has the HTTP status 405",
    "'application/grpc-web' } has the HTTP status 415",
    'and when its compression is unknown',
  ],
  'grpc-js lacks these limits for headers and for clients that do not read': [
    'bytes of headers, without closing the connection',
    'a client that refers to a long field again and again',
    'a long path is not sent back',
    'a watch over gRPC that is never read is reset',
  ],
  'only our server counts this memory': [
    'errors that a client does not read are counted',
    'counts the batch whose response is not read, and the next one',
    'counts the decoded message of a request that its client does not end',
  ],
  'only our server spreads this work over turns of the event loop': [
    'thousands of calls in one packet begin in many turns',
    'messages that arrive together are processed in many turns',
    'calls with the same deadline end in different turns',
  ],
  'grpc-js reports a cancellation only after the call has begun': ['does not begin a read that was cancelled'],
  'grpc-js does not show which messages wait': ['serves short messages that wait together'],
  'the test spies on a class of our server': ['reads over gRPC that get the same result at once'],
  'the adapter loads reflection at the start': ['reflection is unavailable while its files cannot be read'],
};

beforeEach(({ task, skip }) => {
  for (const [reason, titles] of Object.entries(exceptions)) {
    if (titles.some((title) => task.name.includes(title))) skip(reason);
  }
});
