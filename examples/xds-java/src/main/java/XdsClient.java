import com.google.protobuf.StringValue;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.stub.ClientCalls;
import java.util.concurrent.TimeUnit;

/**
 * This program calls a gRPC service through xds:///, and prints one line for each call.
 *
 * <pre>
 * chora-manifest xds-bootstrap > xds.json
 * mvn compile dependency:copy-dependencies
 * GRPC_XDS_BOOTSTRAP=xds.json java -cp 'target/classes:target/dependency/*' XdsClient xds:///greeter
 * </pre>
 */
public final class XdsClient {
  /** Both messages of greeter.proto have one string, so StringValue can take the place of generated code. */
  private static final MethodDescriptor.Marshaller<StringValue> TEXT =
      ProtoUtils.marshaller(StringValue.getDefaultInstance());

  private static final MethodDescriptor<StringValue, StringValue> GREET =
      MethodDescriptor.newBuilder(TEXT, TEXT)
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("greeter.v1.Greeter/Greet")
          .build();

  public static void main(String[] arguments) throws InterruptedException {
    if (arguments.length != 1) {
      System.err.println("Give the address to call, such as xds:///greeter.");
      System.exit(2);
    }
    AddressList.register();
    Channel channel = Grpc.newChannelBuilder(arguments[0], InsecureChannelCredentials.create()).build();
    while (true) {
      System.out.println(greet(channel));
      Thread.sleep(100);
    }
  }

  private static String greet(Channel channel) {
    CallOptions options = CallOptions.DEFAULT.withDeadlineAfter(30, TimeUnit.SECONDS);
    try {
      return ClientCalls.blockingUnaryCall(channel, GREET, options, StringValue.of("Java")).getValue();
    } catch (StatusRuntimeException error) {
      return "failed: " + error.getMessage();
    }
  }
}
