import type protobuf from 'protobufjs';
import descriptor, {
  type IDescriptorProto,
  type IFileDescriptorProto,
  type IFileDescriptorSet,
} from 'protobufjs/ext/descriptor/index.js';

const { FileDescriptorProto } = descriptor;

/** `protobufjs/ext/descriptor` adds the method `toDescriptor` to `Root`, but declares no type for it. */
type DescribedRoot = protobuf.Root & { toDescriptor(edition: string): IFileDescriptorSet };

/**
 * Makes the encoded file descriptors of schemas for server reflection. protobufjs does not write the imports of a file, and
 * gives map entries and optional fields another form than protoc. Clients that check descriptors, such as those in Go, refuse that.
 */
export function describeFiles(schemas: readonly protobuf.Root[]): readonly Buffer[] {
  const files = schemas.flatMap((schema) => (schema as DescribedRoot).toDescriptor('proto3').file ?? []);
  for (const file of files) complete(file, files);
  return files.map((file) => Buffer.from(FileDescriptorProto.encode(file).finish()));
}

function complete(file: IFileDescriptorProto, files: readonly IFileDescriptorProto[]): void {
  const used = new Set<string>();
  for (const message of file.messageType ?? []) completeMessage(message, used);
  const imported = files.filter(
    (other) => other !== file && [...used].some((type) => type.startsWith(`${other.package}.`)),
  );
  file.dependency = imported.map(({ name }) => name);
}

/** @param used collects the type names of all fields */
function completeMessage(message: IDescriptorProto, used: Set<string>): void {
  for (const nested of message.nestedType ?? []) completeMessage(nested, used);
  // The end of a reserved range is exclusive in a descriptor, but protobufjs writes the last number.
  for (const range of message.reservedRange ?? []) range.end = (range.end ?? 0) + 1;
  for (const field of message.field ?? []) {
    const { name = '', typeName, oneofIndex } = field;
    // protobufjs gives the fields of google.protobuf.Value their JSON names. With those names, Python cannot read a
    // Struct, so they are converted back.
    field.name = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    field.jsonName = name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
    const entry = message.nestedType?.find((nested) => nested.options?.mapEntry && nested.name === typeName);
    if (entry) field.typeName = entry.name = `${name.replace(/(?:^|_)(.)/g, (_, letter) => letter.toUpperCase())}Entry`;
    else if (typeName) used.add(typeName);
    const isOptional = oneofIndex !== undefined && message.oneofDecl?.[oneofIndex]?.name === `_${name}`;
    if (isOptional) Object.assign(field, { proto3Optional: true });
  }
}
