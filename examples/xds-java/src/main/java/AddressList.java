import io.grpc.EquivalentAddressGroup;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import io.grpc.NameResolverRegistry;
import io.grpc.StatusOr;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/**
 * The bootstrap file lists the registry's members as "ipv4:A,B,C", which gRPC for Java cannot read by itself. Copy this
 * class into your program, and call {@link #register} before you create a channel, so that the client moves to another
 * member when its member dies.
 */
public final class AddressList extends NameResolverProvider {
  public static void register() {
    NameResolverRegistry.getDefaultRegistry().register(new AddressList("ipv4"));
    NameResolverRegistry.getDefaultRegistry().register(new AddressList("ipv6"));
  }

  private final String scheme;

  private AddressList(String scheme) {
    this.scheme = scheme;
  }

  @Override
  public String getDefaultScheme() {
    return scheme;
  }

  @Override
  protected boolean isAvailable() {
    return true;
  }

  /** The lowest priority leaves DNS as the resolver for addresses without a scheme. */
  @Override
  protected int priority() {
    return 0;
  }

  @Override
  public NameResolver newNameResolver(URI target, NameResolver.Args arguments) {
    if (!scheme.equals(target.getScheme())) {
      return null;
    }
    List<EquivalentAddressGroup> members = new ArrayList<>();
    for (String address : target.getSchemeSpecificPart().split(",")) {
      URI member = URI.create("//" + address);
      members.add(new EquivalentAddressGroup(new InetSocketAddress(member.getHost(), member.getPort())));
    }
    // A client uses the first address that works, so a random order spreads the clients over the members.
    Collections.shuffle(members);
    return new NameResolver() {
      private Listener2 listener;

      @Override
      public String getServiceAuthority() {
        return "localhost";
      }

      @Override
      public void start(Listener2 listener) {
        this.listener = listener;
        refresh();
      }

      @Override
      public void refresh() {
        listener.onResult(ResolutionResult.newBuilder().setAddressesOrError(StatusOr.fromValue(members)).build());
      }

      @Override
      public void shutdown() {}
    };
  }
}
