# Checks of the public protobuf files. test/proto/proto.gate.test.ts runs them.
version: v2
modules:
  - path: proto
    # Not proto/internal, which has its own rules for changes.
    includes: [proto/manifest]
lint:
  use: [STANDARD, COMMENTS]
  except:
    # Users were promised the names manifest.v1.Registry and manifest.v1.Cluster.
    - SERVICE_SUFFIX
# Compares with test/proto/released.binpb: the files of the latest release. Update it only with a release:
#   npx buf build --exclude-source-info -o test/proto/released.binpb
breaking:
  use: [FILE, FIELD_NO_DELETE_UNLESS_NUMBER_RESERVED, FIELD_NO_DELETE_UNLESS_NAME_RESERVED]
  # Released stubs still work without a field whose number and name are reserved.
  except: [FIELD_NO_DELETE]
