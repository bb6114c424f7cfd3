// The Go peer of the xDS tests. scripts/setup.sh builds it.
//
//	xds-go client TARGET             calls with grpc-go, and prints what xds_peer prints
//	xds-go resources ADDRESS NAME…   fetches all four types, and checks them by Envoy's field rules
//	xds-go bootstrap FILE            checks a bootstrap file of Envoy by the same rules
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	bootstrap "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/xds"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func must(err error) {
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
}

func connect(target string) *grpc.ClientConn {
	channel, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(err)
	return channel
}

func call(target string) {
	channel := connect(target)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		name := new(wrapperspb.StringValue)
		if err := channel.Invoke(ctx, "/test.Backend/Name", new(wrapperspb.StringValue), name); err != nil {
			fmt.Printf("failed %q\n", err.Error())
		} else {
			fmt.Println("ok", name.Value)
		}
		cancel()
		time.Sleep(2 * time.Millisecond)
	}
}

// Checks every message within, also those in an Any, which ValidateAll leaves packed. A field with a
// wrong number or type shows as unknown.
func validate(whole proto.Message) {
	must(protorange.Range(whole.ProtoReflect(), func(path protopath.Values) error {
		message, is := path.Index(-1).Value.Interface().(protoreflect.Message)
		if !is {
			return nil
		}
		if len(message.GetUnknown()) > 0 {
			return fmt.Errorf("unknown fields in %v", path.Path)
		}
		switch one := message.Interface().(type) {
		case *anypb.Any:
			_, err := one.UnmarshalNew()
			return err
		case interface{ ValidateAll() error }:
			return one.ValidateAll()
		}
		return nil
	}))
}

func checkResources(address string, names []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := discovery.NewAggregatedDiscoveryServiceClient(connect(address))
	stream, err := client.StreamAggregatedResources(ctx)
	must(err)
	node := &core.Node{Id: "validation", Locality: &core.Locality{Zone: "a"}}
	fetch := func(kind string, names []string) {
		must(stream.Send(&discovery.DiscoveryRequest{
			Node: node, TypeUrl: "type.googleapis.com/envoy.config." + kind, ResourceNames: names}))
		response, err := stream.Recv()
		must(err)
		validate(response)
		fmt.Println(len(response.Resources), kind)
	}
	fetch("cluster.v3.Cluster", nil)
	fetch("endpoint.v3.ClusterLoadAssignment", names)
	fetch("listener.v3.Listener", names)
	fetch("route.v3.RouteConfiguration", names)
}

func checkBootstrap(file string) {
	text, err := os.ReadFile(file)
	must(err)
	whole := new(bootstrap.Bootstrap)
	must(protojson.Unmarshal(text, whole))
	validate(whole)
}

func main() {
	switch os.Args[1] {
	case "client":
		call(os.Args[2])
	case "resources":
		checkResources(os.Args[2], os.Args[3:])
	case "bootstrap":
		checkBootstrap(os.Args[2])
	}
}
