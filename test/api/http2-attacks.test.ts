test('a request is rejected if a part of another message follows its message', async () => {
  const face = await startGrpc();
  const session = http2.connect(`http://${face.address}`);
  closers.push(
    () => face.close(),
    () => session.destroy(),
  );
  const stream = requestBeside(session, 'manifest.v1.Registry/ListServices', {});
  stream.end(Buffer.concat([Buffer.alloc(5), Buffer.from([0, 0, 0, 0, 9, 1])]));
  expect((await once(stream, 'response'))[0]['grpc-status']).toBe(String(status.INTERNAL));
});
