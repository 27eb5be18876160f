// This program calls a gRPC service through xds:///, and prints one line for each call.
//
//	chora-manifest xds-bootstrap > xds.json
//	GRPC_XDS_BOOTSTRAP=xds.json go run . xds:///greeter
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	_ "google.golang.org/grpc/xds" // This import adds the scheme xds:/// to gRPC.
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("Give the address to call, such as xds:///greeter.")
	}
	connection, err := grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	for range time.Tick(100 * time.Millisecond) {
		fmt.Println(greet(connection))
	}
}

// Both messages of ../greeter.proto have one string, so StringValue can take the place of generated code.
func greet(connection *grpc.ClientConn) string {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var greeting wrapperspb.StringValue
	if err := connection.Invoke(ctx, "/greeter.v1.Greeter/Greet", wrapperspb.String("Go"), &greeting); err != nil {
		return fmt.Sprintf("failed: %s: %s", status.Code(err), status.Convert(err).Message())
	}
	return greeting.Value
}
