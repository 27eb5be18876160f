# `go generate` writes the stubs into the folder manifest/v1.
version: v2
inputs:
  - proto_file: ../../proto/manifest/v1/registry.proto
plugins:
  - local: [go, tool, protoc-gen-go]
    out: .
  - local: [go, tool, protoc-gen-go-grpc]
    out: .
