"""For other-clients.ts: reads a call from each line and prints its outcome. The line after a call that cancels says when."""
import json
import socket
import sys

module, address = sys.argv[1:]


def content_of(messages):
    return b"".join(b"\0" + len(message).to_bytes(4, "big") + message for message in messages)


def grpc_client():
    import grpc

    channel = grpc.insecure_channel(address, options=[("grpc.enable_http_proxy", 0)])
    grpc.channel_ready_future(channel).result()

    def call(method, messages, timeout_ms, cancels):
        path = f"/test.Service/{method}"
        timeout = timeout_ms and timeout_ms / 1000
        if method == "Echo":
            running = channel.stream_stream(path)(iter(messages), timeout)
        elif method == "Split":
            running = channel.unary_stream(path)(messages[0], timeout)
        elif method == "Join":
            running = channel.stream_unary(path).future(iter(messages), timeout)
        else:
            running = channel.unary_unary(path).future(messages[0], timeout)
        if cancels:
            sys.stdin.readline()
            running.cancel()
        try:
            received = list(running) if method in ("Echo", "Split") else [running.result()]
        except (grpc.RpcError, grpc.FutureCancelledError):
            received = []
        return running.code().value[0], content_of(received)

    return call


def h2_client():
    import h2.connection
    import h2.events as events

    host, port = address.split(":")
    wire = socket.create_connection((host, int(port)))
    wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection = h2.connection.H2Connection()
    connection.initiate_connection()

    def call(method, messages, timeout_ms, cancels):
        stream = connection.get_next_available_stream_id()
        head = [(":method", "POST"), (":scheme", "http"), (":authority", address), (":path", f"/test.Service/{method}")]
        head += [("content-type", "application/grpc"), ("te", "trailers")]
        connection.send_headers(stream, head + ([("grpc-timeout", f"{timeout_ms}m")] if timeout_ms else []))
        unsent, content, fields = content_of(messages), b"", {}
        while True:
            while unsent and connection.local_flow_control_window(stream) > 0:
                size = min(connection.local_flow_control_window(stream), connection.max_outbound_frame_size)
                connection.send_data(stream, unsent[:size], end_stream=size >= len(unsent))
                unsent = unsent[size:]
            wire.sendall(connection.data_to_send())
            if cancels:
                sys.stdin.readline()
                connection.reset_stream(stream, 8)
                wire.sendall(connection.data_to_send())
                return 1, b""
            for event in connection.receive_data(wire.recv(65536) or sys.exit("the connection was closed")):
                if isinstance(event, events.DataReceived):
                    content += event.data
                    connection.acknowledge_received_data(event.flow_controlled_length, stream)
                elif isinstance(event, (events.ResponseReceived, events.TrailersReceived)):
                    fields.update(event.headers)
                elif isinstance(event, events.StreamEnded):
                    return int(fields[b"grpc-status"]), content

    return call


call = grpc_client() if module == "grpc" else h2_client()
for line in iter(sys.stdin.readline, ""):
    one = json.loads(line)
    code, content = call(one["method"], [text.encode() for text in one["texts"]], one.get("timeoutMs"), one["cancels"])
    print(json.dumps({"code": code, "content": content.decode("latin1")}))
