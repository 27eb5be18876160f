package main

import (
	"math/rand/v2"
	"strings"

	"google.golang.org/grpc/resolver"
)

// The bootstrap file lists the registry's members as "ipv4:A,B,C", which gRPC for Go cannot read by itself. Copy this
// file into your program, so that the client moves to another member when its member dies.
func init() {
	resolver.Register(addressList{"ipv4"})
	resolver.Register(addressList{"ipv6"})
}

type addressList struct{ scheme string }

func (list addressList) Scheme() string { return list.scheme }

func (list addressList) Build(target resolver.Target, client resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	var addresses []resolver.Address
	for address := range strings.SplitSeq(target.Endpoint(), ",") {
		addresses = append(addresses, resolver.Address{Addr: address})
	}
	// A client uses the first address that works, so a random order spreads the clients over the members.
	rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	return list, client.UpdateState(resolver.State{Addresses: addresses})
}

func (addressList) ResolveNow(resolver.ResolveNowOptions) {}

func (addressList) Close() {}
